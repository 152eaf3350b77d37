import { readFile } from 'node:fs/promises'
import { text } from 'node:stream/consumers'
import { exitCodes, interruptSignal, messageOf, resolveUserPath, usageError } from '@naru/cli-kit'
import type { SqlEngine } from './engine.ts'
import { scriptStatements } from './statements.ts'

/** Undefined if the statements come from a terminal. */
export async function readScript(
  execute: string | undefined,
  file: string | undefined,
): Promise<string | undefined> {
  if (execute !== undefined) return execute
  if (file === undefined) return process.stdin.isTTY ? undefined : text(process.stdin)
  return readFile(resolveUserPath(file), 'utf8').catch((error: unknown) => {
    throw usageError(`Cannot read ${file}: ${messageOf(error)}`)
  })
}

/** Stops at the first statement that fails. */
export async function runScript(engine: SqlEngine, script: string): Promise<void> {
  const signal = interruptSignal()
  try {
    for (const statement of scriptStatements(script))
      await engine.execute(statement, script, signal)
  } catch (error) {
    if (!signal.aborted) throw error
    process.exitCode = exitCodes.interrupted
  }
}
