/** Runs a demo or an example in a temporary directory of its own, to find what it leaves behind. */
import { chmodSync, globSync, mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type NaruOptions, startNaru } from './naru.ts'

export const useCaseTimeoutMs = 280_000

interface UseCaseOptions extends NaruOptions {
  /** Sends SIGINT once the output has this text. */
  readonly interruptAt?: string
}

export async function runUseCase(args: readonly string[], options: UseCaseOptions = {}) {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-use-case-'))
  // PostgreSQL may run as another user.
  chmodSync(directory.path, 0o755)
  const env = { ...options.env, TMPDIR: directory.path }
  const { child, exited, until } = startNaru(args, { timeoutMs: useCaseTimeoutMs, ...options, env })
  if (options.interruptAt !== undefined) {
    await until(options.interruptAt)
    child.kill('SIGINT')
  }
  const result = await exited
  const files = readdirSync(directory.path).filter((name) => name !== 'node-compile-cache')
  return { ...result, leftovers: [...files, ...processesWith(`TMPDIR=${directory.path}`)] }
}

/** Node flags that run `code` before the program, but not in its brokers and services. */
function preload(code: string): string[] {
  return [`--import=data:text/javascript,${encodeURIComponent(code)}`]
}

/** Node flags that alter the JSON that the program itself sends or receives. */
export function corrupt(method: 'parse' | 'stringify', from: string, to: string): string[] {
  const replace = `.replace(${JSON.stringify(from)}, ${JSON.stringify(to)})`
  const call =
    method === 'parse'
      ? `original(String(x)${replace}, ...rest)`
      : `original(x, ...rest)?${replace}`
  return preload(`const original = JSON.${method}; JSON.${method} = (x, ...rest) => ${call}`)
}

function processesWith(variable: string): string[] {
  return globSync('/proc/[0-9]*/environ').filter((file) => {
    try {
      return readFileSync(file, 'utf8').includes(variable)
    } catch {
      return false
    }
  })
}
