import { usageError } from '@naru/cli-kit'
import type { BatchEngineOptions } from '../sql/batch-engine.ts'
import type { SqlEngine } from '../sql/engine.ts'
import { resultPrinter, type SqlFormat } from '../sql/result-printer.ts'
import { readScript, runScript, type ScriptOptions } from '../sql/script.ts'
import { ServerConnection } from '../sql/server-connection.ts'
import { ServerEngine } from '../sql/server-engine.ts'
import { runShell } from '../sql/shell.ts'

export interface SqlOptions extends Omit<BatchEngineOptions, 'format'>, ScriptOptions {
  readonly format: SqlFormat
  readonly server: string
  readonly batch?: boolean
}

/** Runs a script, or the interactive shell if there is none. */
export async function run(options: SqlOptions): Promise<void> {
  const script = await readScript(options)
  if (options.output !== undefined && (!options.batch || script === undefined))
    throw usageError('--output requires --batch, and a query from -e, -f or standard input')
  const printer = resultPrinter(options.format)
  const use = (engine: SqlEngine) =>
    script === undefined ? runShell(engine) : runScript(engine, script)
  if (!options.batch)
    return use(new ServerEngine(new ServerConnection(options.server, options), printer))
  const { withBatchEngine } = await import('../sql/batch-engine.ts')
  await withBatchEngine({ ...options, format: 'table' }, printer, use)
}
