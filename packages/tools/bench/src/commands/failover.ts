import { type Format, printRows } from '@naru/cli-kit'
import { type KillOptions, measureKillStalls } from '../broker-kills.ts'
import { stallView } from '../stall-report.ts'
import { observeStalls, type WatchOptions } from '../watched-cluster.ts'

export interface FailoverOptions extends KillOptions, WatchOptions {
  /**
   * An existing cluster in which the user injects faults. If undefined, a temporary one is started.
   */
  readonly bootstrap?: string
  readonly format: Format
}

export const view = stallView

/** Measures write stalls during failover. Kills only brokers that this command started. */
export async function run(options: FailoverOptions): Promise<void> {
  const { bootstrap, format } = options
  const isTemporary = bootstrap === undefined
  const stalls = isTemporary
    ? await measureKillStalls(options)
    : await observeStalls(bootstrap, options)
  await printRows(view, stalls, { format })
}
