import { readFileSync } from 'node:fs'
import { basename, extname } from 'node:path'
import { readProperties, resolveUserPath, usageError } from '@naru/cli-kit'

export type ConnectorConfig = Readonly<Record<string, string>> & { readonly name: string }

/**
 * Reads properties or, from a `.json` file, a config or Kafka Connect's `{ name, config }`. The
 * name defaults to that of the file.
 */
export function readConnectorFile(file: string): ConnectorConfig {
  const entries =
    extname(file) === '.json'
      ? jsonEntries(file)
      : readProperties(file).map(({ name, value }) => [name, value])
  return { name: basename(file, extname(file)), ...Object.fromEntries(entries) }
}

function jsonEntries(file: string): string[][] {
  const document = readJson(file)
  const { config, ...rest } = document
  const isNested = typeof config === 'object' && config !== null
  const entries = Object.entries(isNested ? { ...rest, ...config } : document)
  const nested = entries.find(([, value]) => typeof value === 'object')
  if (nested !== undefined)
    throw usageError(`The value of ${nested[0]} in ${file} must be a string`)
  return entries.map(([key, value]) => [key, String(value)])
}

function readJson(file: string): Record<string, unknown> {
  try {
    return { ...JSON.parse(readFileSync(resolveUserPath(file), 'utf8')) }
  } catch (error) {
    // The parser's message may quote a secret, so only its position is shown.
    const { code, message } = error as NodeJS.ErrnoException
    const position = /\(line \d+ column \d+\)/.exec(message)?.[0] ?? ''
    throw usageError(`Cannot read ${file}: ${code ?? `invalid JSON ${position}`.trim()}`)
  }
}
