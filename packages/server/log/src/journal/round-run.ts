import type { Log } from '../log.ts'
import type { LogRun } from '../pending-runs.ts'

/** The part of a round for one segment of one log. */
export interface RoundRun {
  readonly log: Log
  readonly run: LogRun
}
