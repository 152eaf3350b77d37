/** The exit status of a broker process and the corresponding user-facing failure. */

import { Failure } from '@naru/cli-kit'
import { maxBrokers } from '../ports/port-layout.ts'
import type { ProcessExit } from '../processes/forked-server.ts'

export interface BrokerExit extends ProcessExit {
  readonly nodeId: number
}

/** Returns `with code 1` or `on SIGKILL`, for example. */
export function describeExit({ code, signal }: ProcessExit): string {
  return code === null ? `on ${signal ?? 'a signal'}` : `with code ${code}`
}

/** Extracts the error message from the last lines, or returns all of them. */
export function errorOutput({ lastLines }: ProcessExit): string {
  const from = lastLines.findLastIndex((line) => line.startsWith('✗'))
  return lastLines.slice(Math.max(0, from)).join('\n')
}

/** Returns `exited with code 1`, for example, or says that the launcher gave up on the process. */
export function describeEnd(exit: ProcessExit): string {
  if (exit.timedOutAfterMs === undefined) return `exited ${describeExit(exit)}`
  return `timed out: it was not ready after ${exit.timedOutAfterMs} ms, and was killed`
}

export function outputHint(exit: ProcessExit): string {
  const output = errorOutput(exit)
  return output === '' ? 'The process wrote no output' : `Last output:\n${output}`
}

const sigkillHint =
  'The process was killed by a user or the OOM killer; acknowledged records are recovered on restart'

/** `name` identifies the broker in the message. */
export function brokerExitFailure(exit: BrokerExit, name = `Broker ${exit.nodeId}`): Failure {
  const wasKilled = exit.signal === 'SIGKILL' && exit.timedOutAfterMs === undefined
  const hint = wasKilled ? sigkillHint : outputHint(exit)
  return new Failure('BROKER_EXITED', `${name} ${describeEnd(exit)}`, { hint })
}

export const shutdownTimeoutMs = 30_000

/**
 * Ctrl-C also reaches the brokers and terminates any that are still starting, so an exit by signal
 * is not a failure.
 */
export function checkExits(
  exits: readonly BrokerExit[],
  killed: readonly number[],
  count: number,
): void {
  if (killed.length > 0) {
    const message = `Broker ${killed.join(', ')} did not stop in ${shutdownTimeoutMs / 1000} s and was killed`
    throw new Failure('BROKER_KILLED', message)
  }
  const failed = exits.find(({ code }) => code !== 0 && code !== null)
  if (failed !== undefined) throw brokerExitFailure(failed, nameOf(failed, count))
}

export function nameOf({ nodeId }: BrokerExit, count: number): string {
  if (nodeId > maxBrokers) return `Controller ${nodeId}`
  return count === 1 ? 'The broker' : `Broker ${nodeId}`
}
