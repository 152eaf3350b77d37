/** The broker log events that the simulator reacts to. A test checks that each one exists. */
import type { Logger } from '@naru/base'
import type { RaftEvent } from '@naru/raft'

/** The broker derives these names from the type of a Raft event. */
export const raftEvents = {
  voters: 'metadata-voters',
  role: 'metadata-role',
} as const satisfies Record<string, `metadata-${RaftEvent['type']}`>

export const logEvents = {
  coordinatorFailed: 'coordinator-failed',
  checkpointFailed: 'coordinator-checkpoint-failed',
  commandFailed: 'command-failed',
} as const

/** Events that indicate a bug, given valid requests, no corruption and no unclean election. */
export const forbiddenEvents: ReadonlySet<string> = new Set([
  'replica-diverged',
  'replication-violation',
  'replication-corrupt-batch',
  'replication-wrong-broker',
  'request-failed',
  'share-partition-failed',
])

/** `isInjected` recognizes the errors that a fault of the checkpoint store causes. */
export function createEventLogger(
  onEvent: (event: string, fields: Readonly<Record<string, unknown>>) => void,
  isInjected: (error: unknown) => boolean = () => false,
): Logger {
  const log = (event: string, fields: Readonly<Record<string, unknown>> = {}) =>
    onEvent(event, fields)
  const error: Logger['error'] = (event, fields = {}) => {
    // A broker catches and logs these bugs; a simulation must fail on them.
    const { err, phase } = fields
    const isCoordinatorError =
      event === logEvents.checkpointFailed ||
      (event === logEvents.coordinatorFailed && phase === 'running')
    if ((isCoordinatorError && !isInjected(err)) || event === logEvents.commandFailed) throw err
    log(event, fields)
  }
  const logger: Logger = { debug: log, info: log, warn: log, error, child: () => logger }
  return logger
}
