/** All work whose cost a schema controls. It takes and returns plain data, to run anywhere. */
import {
  type CompatibilityConfig,
  checkCompatibility,
  formatSchema,
  InvalidSchemaError,
  type ParsedSchema,
  parseSchema,
  type SchemaSource,
} from '@naru/schemas'

export const moduleUrl = import.meta.url

export type Tasks = typeof tasks

/** Runs a task. Callers must let its exceptions pass, and be safe to repeat. */
export type Analyze = <Name extends keyof Tasks>(
  name: Name,
  input: Parameters<Tasks[Name]>[0],
) => ReturnType<Tasks[Name]>

interface StoredSource extends SchemaSource {
  readonly version: number
}

export const tasks = {
  /** The text to store. */
  print({ source, normalize }: { source: SchemaSource; normalize: boolean }): string {
    return parseSchema(source)[normalize ? 'normalized' : 'canonical']
  },

  format({ source, format }: { source: SchemaSource; format: string }): string {
    return formatSchema(parseSchema(source), format)
  },

  /** The index of the first source with this normalized text, or -1. */
  findNormalized({ history, text }: { history: SchemaSource[]; text: string }): number {
    return history.findIndex((source) => {
      try {
        return parseSchema(source).normalized === text
      } catch (error) {
        if (error instanceof InvalidSchemaError) return false
        throw error
      }
    })
  },

  check(input: { config: CompatibilityConfig; source: SchemaSource; history: StoredSource[] }) {
    const { config, source, history } = input
    return checkCompatibility(config, parseSchema(source), history.map(parseStored))
  },
}

/** Another registry may have stored a schema that is invalid here. */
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
