/** Reads records from the lines of a file or standard input. */
import { open } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { exitCodes, Failure, resolveUserPath } from '@naru/cli-kit'
import type { ProducerRecord } from '@naru/client'

export interface Input {
  /** Display name: a path or `standard input`. */
  readonly name: string
  readonly stream: Readable
  readonly isTerminal: boolean
}

/** Called before connecting, so that an invalid path has no side effects. */
export async function openInput(file: string | undefined): Promise<Input> {
  if (file === undefined || file === '-') {
    const { stdin } = process
    return { name: 'standard input', stream: stdin, isTerminal: stdin.isTTY === true }
  }
  try {
    const handle = await open(resolveUserPath(file))
    if ((await handle.stat()).isDirectory()) {
      await handle.close()
      throw readFailure(file, { code: 'EISDIR' })
    }
    return { name: file, stream: handle.createReadStream(), isTerminal: false }
  } catch (error) {
    if (error instanceof Failure) throw error
    throw readFailure(file, error as NodeJS.ErrnoException)
  }
}

/** Converts a line to a record. Returns undefined if the key separator is missing. */
export function parseRecordLine(
  line: Buffer,
  template: ProducerRecord,
  separator: string | undefined,
): ProducerRecord | undefined {
  if (separator === undefined) return { ...template, value: line }
  const index = line.indexOf(separator)
  if (index < 0) return undefined
  const value = line.subarray(index + Buffer.byteLength(separator))
  return { ...template, key: line.subarray(0, index), value }
}

const reasons: Partial<Record<string, string>> = {
  EACCES: 'permission denied',
  EISDIR: 'is a directory',
  ENOENT: 'no such file',
}

export function readFailure(
  name: string,
  error: { readonly code?: string | undefined; readonly message?: string },
  exitCode: number = exitCodes.usage,
): Failure {
  const reason = reasons[error.code ?? ''] ?? error.message
  return new Failure('UNREADABLE_INPUT', `Cannot read ${name}: ${reason}`, {
    exitCode,
    cause: error,
  })
}

export function tombstoneInput(): Input {
  const stream = Readable.from([Buffer.from('\n')])
  return { name: 'the command line', stream, isTerminal: false }
}
