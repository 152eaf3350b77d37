/** The exit status of a broker process and the corresponding user-facing failure. */
import { Failure } from '../failure.ts'

export interface BrokerExit {
  readonly nodeId: number
  /** Null if the process was terminated by a signal. */
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** The last lines of stdout and stderr. */
  readonly lastLines: readonly string[]
  /** Set if the launcher killed the broker because it did not become ready in time. */
  readonly timedOutAfterMs?: number | undefined
}

/** Returns `with code 1` or `on SIGKILL`, for example. */
export function describeExit({ code, signal }: BrokerExit): string {
  return code === null ? `on ${signal ?? 'a signal'}` : `with code ${code}`
}

/** Extracts the broker's error message from its last lines, or returns all of them. */
export function errorOutput({ lastLines }: BrokerExit): string {
  const from = lastLines.findLastIndex((line) => line.startsWith('✗'))
  return lastLines.slice(Math.max(0, from)).join('\n')
}

const sigkillHint =
  'The process was killed by a user or the OOM killer; acknowledged records are recovered on restart'

/** `name` identifies the broker in the message. */
export function brokerExitFailure(exit: BrokerExit, name = `Broker ${exit.nodeId}`): Failure {
  const output = `Last output:\n${errorOutput(exit)}`
  if (exit.timedOutAfterMs !== undefined) {
    const message = `${name} was not ready after ${exit.timedOutAfterMs} ms and was killed`
    return new Failure('BROKER_EXITED', message, { hint: output })
  }
  const hint = exit.signal === 'SIGKILL' ? sigkillHint : output
  return new Failure('BROKER_EXITED', `${name} exited ${describeExit(exit)}`, { hint })
}
