/** Reads resource files and secrets, each up to a limit. */
import { closeSync, openSync, readSync, realpathSync, statSync } from 'node:fs'
import { dirname, extname, join, resolve, sep } from 'node:path'
import { resolveUserPath, usageError } from '@naru/cli-kit'
import { openInput, readFailure } from '../../records/record-input.ts'
import { type SourceFile, schemaTypes } from './resource-files.ts'
import type { SecretSource } from './secrets.ts'
import { maxFileBytes } from './yaml-document.ts'

const maxIncludedBytes = 1 << 20
const maxTotalIncludedBytes = 256 << 20

/** `-` stands for standard input. */
export async function readSourceFile(path: string): Promise<SourceFile> {
  const { name, stream } = await openInput(path)
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of stream) {
    size += chunk.length
    if (size > maxFileBytes) throw tooLarge(name, maxFileBytes)
    chunks.push(chunk)
  }
  const directory = dirname(resolveUserPath(path))
  let includedBytes = 0
  const read = (file: string) => {
    if (includedBytes > maxTotalIncludedBytes) throw tooLarge('the schemas', maxTotalIncludedBytes)
    const text = readSmallFile(schemaPath(directory, file), file)
    includedBytes += text.length
    return text
  }
  return { name, text: Buffer.concat(chunks).toString(), read }
}

/**
 * A parser's error quotes its input, and `naru diff` runs on files that are not yet reviewed, so
 * neither a path nor a link may lead to a secret. Kubernetes mounts each entry of a ConfigMap as a
 * link within the directory.
 */
function schemaPath(directory: string, file: string): string {
  try {
    const base = realpathSync(directory)
    const named = resolve(base, file)
    const real = realpathSync(named)
    if (real !== named && !real.startsWith(base + sep))
      throw new Error('a symbolic link must stay within the directory of the resource file')
    if (!Object.hasOwn(schemaTypes, extname(real)))
      throw new Error(`a schema file must end in one of ${Object.keys(schemaTypes).join(', ')}`)
    return real
  } catch (error) {
    throw readFailure(file, error as NodeJS.ErrnoException)
  }
}

/** A file in `directory` takes precedence over the variable. Its final line break is dropped. */
export function secretSource(directory: string | undefined): SecretSource {
  if (directory !== undefined && !statOf(resolveUserPath(directory))?.isDirectory())
    throw usageError(`--secrets must be a directory, got ${directory}`)
  return (name) => {
    const path = directory === undefined ? undefined : join(resolveUserPath(directory), name)
    if (path !== undefined && statOf(path) !== undefined)
      return readSmallFile(path, `secret ${name}`).replace(/\r?\n$/, '')
    return Object.hasOwn(process.env, name) ? process.env[name] : undefined
  }
}

const statOf = (path: string) => statSync(path, { throwIfNoEntry: false })
const tooLarge = (name: string, limit: number) =>
  readFailure(name, { message: `the size must be at most ${limit} bytes` })

function readSmallFile(path: string, name: string): string {
  const buffer = Buffer.allocUnsafe(maxIncludedBytes + 1)
  let size: number
  try {
    // A pipe would block.
    if (!statSync(path).isFile()) throw new Error('it is not a regular file')
    const descriptor = openSync(path, 'r')
    try {
      size = readSync(descriptor, buffer)
    } finally {
      closeSync(descriptor)
    }
  } catch (error) {
    throw readFailure(name, error as NodeJS.ErrnoException)
  }
  if (size > maxIncludedBytes) throw tooLarge(name, maxIncludedBytes)
  return buffer.toString('utf8', 0, size)
}
