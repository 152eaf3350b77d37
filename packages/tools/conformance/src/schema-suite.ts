import { globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import {
  type AvroSchema,
  checkCompatibility,
  compatibilityPolicies,
  diffSchemas,
  type ParsedSchema,
  parseSchema,
  type SchemaType,
} from '@naru/schemas'
import type { Check } from './runner.ts'

type Side = 'original' | 'update'

type DiffCase = Record<`${Side}_schema`, unknown> &
  Partial<Record<`${Side}_dependencies`, { name: string; dependency: string }[]>> & {
    readonly description: string
    readonly changes: string[]
    readonly compatible: boolean
    readonly compatible_lenient?: boolean
  }

export function* schemaSuite(directory: string): Generator<Check> {
  const cwd = join(directory, 'schema')
  const files = (pattern: string) =>
    globSync(pattern, { cwd })
      .sort()
      .map((file) => join(cwd, file))
  for (const file of files('avro/*.txt')) yield* avroChecks(file)
  for (const file of files('json-schema/*.json')) yield* diffChecks(file, 'JSON')
  for (const file of files('protobuf/*.json')) yield* diffChecks(file, 'PROTOBUF')
}

function* avroChecks(file: string): Generator<Check> {
  const text = readFileSync(file, 'utf8').replace(/^(#|\/\/).*/gm, '')
  for (const [index, entry] of text
    .split(/^<<INPUT/m)
    .slice(1)
    .entries()) {
    const [schema = ''] = entry.split(/^(?:INPUT|<<)/m)
    const canonical = /^<<canonical (.*)/m.exec(entry)?.[1]?.trim()
    const fingerprint = /^<<fingerprint +(\S+)/m.exec(entry)?.[1]
    yield {
      category: 'AVRO canonical forms and fingerprints',
      name: `${basename(file)} #${index}`,
      expected: [canonical, fingerprint],
      actual() {
        const parsed = parseSchema({ schema, validate: false }) as AvroSchema
        return [parsed.parsingCanonicalForm, fingerprint && String(parsed.fingerprint)]
      },
    }
  }
}

function* diffChecks(file: string, schemaType: SchemaType): Generator<Check> {
  const cases: DiffCase[] = JSON.parse(readFileSync(file, 'utf8'), keepNumberText)
  for (const [index, entry] of cases.entries()) {
    const name = `${basename(file)} #${index} ${entry.description}`
    const parse = (side: Side) => parseSide(entry, side, schemaType)
    yield {
      category: `${schemaType} verdicts`,
      name,
      expected: [entry.compatible, entry.compatible_lenient ?? entry.compatible],
      actual: () =>
        compatibilityPolicies
          .map((policy) =>
            checkCompatibility({ level: 'BACKWARD', policy }, parse('update'), [parse('original')]),
          )
          .map((problems) => problems.length === 0),
    }
    yield {
      // The expected order is that of Java's hash tables.
      category: `${schemaType} change lists, in any order`,
      name,
      isInformational: true,
      expected: entry.changes.toSorted(),
      actual: () =>
        diffSchemas(parse('original'), parse('update'))
          .map(({ kind, path }) => `${kind} ${path}`)
          .sort(),
    }
  }
}

/** The cases test comparison alone, so their schemas are treated as already stored. */
function parseSide(entry: DiffCase, side: Side, schemaType: SchemaType): ParsedSchema {
  const source = entry[`${side}_schema`]
  return parseSchema({
    schemaType,
    schema: typeof source === 'string' ? source : JSON.stringify(source),
    references: entry[`${side}_dependencies`]?.map(({ name, dependency }) => ({
      name,
      schema: dependency,
    })),
    validate: false,
  })
}

function keepNumberText(_key: string, value: unknown, context?: { source?: string }): unknown {
  const { rawJSON } = JSON as JSON & { rawJSON(text: unknown): unknown }
  return typeof value === 'number' ? rawJSON(context?.source) : value
}
