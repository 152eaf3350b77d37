/**
 * All work that a hostile schema can make expensive, such as parsing. Each task takes and returns
 * plain data, so that it can run in a separate process (cluster/analysis.ts).
 */
import { hash } from 'node:crypto'
import {
  type CompatibilityConfig,
  checkCompatibility,
  formatSchema,
  InvalidSchemaError,
  type ParsedSchema,
  parseSchema,
  type SchemaSource,
  topLevelFields,
} from '@naru/schemas'

export const moduleUrl = import.meta.url

export type Tasks = typeof tasks

/**
 * Runs a task. A slow task throws, and its caller is run again once the result is ready. Callers
 * must therefore let exceptions pass, and be safe to repeat.
 */
export type Analyze = <Name extends keyof Tasks>(
  name: Name,
  input: Parameters<Tasks[Name]>[0],
) => ReturnType<Tasks[Name]>

interface StoredSource extends SchemaSource {
  readonly version: number
}

/** The digests of the texts that stand for a schema. Empty if it cannot be parsed. */
export type Forms = Readonly<Record<'canonical' | 'normalized', readonly string[]>>

export const digestOf = (text: string) => hash('sha256', text, 'base64')

export const tasks = {
  validate({ source }: { source: SchemaSource }): null {
    parseSchema(source)
    return null
  },

  fields({ source }: { source: SchemaSource }): string[] {
    return topLevelFields(parseSchema(source))
  },

  /** The text to store. */
  print({ source, normalize }: { source: SchemaSource; normalize: boolean }): string {
    return parseSchema(source)[normalize ? 'normalized' : 'canonical']
  },

  format({ source, format }: { source: SchemaSource; format: string }): string {
    return formatSchema(parseSchema(source), format)
  },

  forms({ priorVersions }: { priorVersions: SchemaSource[] }): Forms[] {
    return priorVersions.map(formsOf)
  },

  check(input: {
    config: CompatibilityConfig
    source: SchemaSource
    priorVersions: StoredSource[]
  }) {
    const { config, source, priorVersions } = input
    return checkCompatibility(config, parseSchema(source), priorVersions.map(parseStored))
  },
}

function formsOf(source: SchemaSource): Forms {
  try {
    const parsed = parseSchema(source)
    const spellings = [parsed]
    if (parsed.schemaType === 'AVRO' && parsed.resolved !== parsed.canonical) {
      spellings.push(parseSchema({ schema: parsed.resolved, validate: false }))
    }
    return {
      canonical: spellings.map(({ canonical }) => digestOf(canonical)),
      normalized: spellings.map(({ normalized }) => digestOf(normalized)),
    }
  } catch (error) {
    if (error instanceof InvalidSchemaError) return { canonical: [], normalized: [] }
    throw error
  }
}

/** Another registry may have stored a schema that cannot be parsed at all. */
function parseStored(source: StoredSource): ParsedSchema {
  try {
    return parseSchema(source)
  } catch (error) {
    if (!(error instanceof InvalidSchemaError)) throw error
    throw new InvalidSchemaError(
      `Stored version ${source.version} cannot be compared; delete it, or set compatibility to NONE: ${error.message}`,
    )
  }
}
