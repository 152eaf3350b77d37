/** ksqlDB's query validation tests, as selected by `sql/index.json`. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** A number with its text: there are 64-bit integers, and `1.10` is not `1.1`. */
export class Numeral {
  readonly text: string
  /** How the number is compared when it is the actual value. */
  readonly kind: 'integer' | 'double' | 'decimal'

  constructor(text: string, kind?: Numeral['kind']) {
    this.text = text
    this.kind = kind ?? (/[.e]/i.test(text) ? 'decimal' : 'integer')
  }

  toString(): string {
    return this.text
  }

  toJSON(): unknown {
    const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }
    return Number.isFinite(Number(this.text)) ? rawJSON(this.text) : this.text
  }
}

export type Json = null | boolean | string | Numeral | Json[] | { [name: string]: Json }

export function parseExact(text: string): Json {
  return JSON.parse(text, (_, value, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' ? new Numeral(source) : value,
  )
}

export interface CaseRecord {
  readonly topic: string
  readonly key?: Json
  readonly value?: Json
  readonly timestamp?: Numeral
  readonly window?: { readonly start: Numeral; readonly end: Numeral; readonly type: string }
  readonly headers?: readonly { readonly KEY: string; readonly VALUE: string | null }[]
}

export interface CaseReference {
  readonly name: string
  readonly format?: string
  readonly schema: Json
}

type Side = 'key' | 'value'

export type CaseTopic = {
  readonly name: string
  readonly partitions?: Numeral
  readonly replicas?: Numeral
} & Partial<
  Record<`${Side}Format`, string> &
    Record<`${Side}Schema`, Json> &
    Record<`${Side}SchemaId`, Numeral> &
    Record<`${Side}SchemaReferences`, readonly CaseReference[]>
>

export interface Case {
  readonly statements: readonly string[]
  readonly properties: Readonly<Record<string, unknown>>
  readonly topics?: readonly CaseTopic[]
  readonly inputs?: readonly CaseRecord[]
  readonly outputs?: readonly CaseRecord[]
}

interface IndexEntry {
  readonly file: string
  readonly case: number
  readonly name: string
  readonly format: string | null
  readonly config: string | null
  readonly error: boolean
  readonly excluded: string | null
}

export interface Run<T extends Case> {
  /** The file, the position and name of the case, and the format or config. */
  readonly name: string
  readonly expectsError: boolean
  /** The case, with its placeholders replaced. */
  load(): T
}

/** The runs that count, of the files in `sql/<folder>`. */
export function* runsOf<T extends Case>(directory: string, folder: string): Iterable<Run<T>> {
  const read = (file: string) => readFileSync(join(directory, 'sql', file), 'utf8')
  if (!existsSync(join(directory, 'sql/index.json'))) return
  let current: { file: string; tests: T[] } | undefined
  for (const entry of JSON.parse(read('index.json')) as IndexEntry[]) {
    const { file, format, config } = entry
    if (entry.excluded !== null || !file.startsWith(`${folder}/`)) continue
    const load = (): T => {
      if (current?.file !== file)
        current = { ...(parseExact(read(file)) as unknown as { tests: T[] }), file }
      const test = current.tests[entry.case] as T
      const properties = Object.entries(test.properties ?? {}).map(([name, value]) => [
        name,
        value === '{CONFIG}' ? config : value instanceof Numeral ? Number(value) : value,
      ])
      const withFormat = (text: string) => text.replaceAll('{FORMAT}', format ?? '')
      return {
        ...test,
        statements: test.statements.map(withFormat),
        properties: Object.fromEntries(properties),
      }
    }
    const variant = [format, config].flatMap((part) => (part === null ? [] : ` [${part}]`)).join('')
    yield { name: `${file}#${entry.case} ${entry.name}${variant}`, expectsError: entry.error, load }
  }
}
