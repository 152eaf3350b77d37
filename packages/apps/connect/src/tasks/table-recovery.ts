/**
 * The state machine of one partition of a sink that copies a database's tables. It keeps a table
 * that fails, or that is locked, from stopping the others. table-tracker.ts supplies the events and
 * carries out the effects. See docs/internals/TABLE-STATES.md.
 *
 * | State | The partition is | It ends when |
 * | --- | --- | --- |
 * | `loading` | Read. The copy may lack rows. | The sink has caught up |
 * | `following` | Read | The table changes as a whole, or a record fails |
 * | `waiting` | Paused at a record that needs a lock | A trial is due |
 * | `set-aside` | Paused at a rejected record, or at a gap | A trial is due, or a reload follows |
 * | `retrying` | Read again from that record | The record is stored, or fails again |
 *
 * A *stop* is the first record that the sink lacks, and a *trial* delivers it again.
 *
 * Invariants: a partition continues beyond a stop only if the record was stored or a reload
 * replaces it. Nothing is known at a start, so only a measurement makes a partition `following`.
 */
import { backoffMs } from '@naru/base'
import {
  BlockedError,
  type ConnectError,
  DataError,
  type TableFailure,
  type TableStatus,
} from '@naru/connect-api'
import { formatRowKey } from '@naru/connect-api/internal'
import { trialBackoff } from './failures.ts'
import { type Recovery, StoppedPartition } from './stopped-partition.ts'

export interface Stop {
  /** The offset and the failure, and what the caller has found by reading ahead of them. */
  readonly ahead: StoppedPartition
  readonly error: ConnectError
  readonly sinceMs: number
  readonly trials: number
  readonly trialDueMs: number
  /** When the caller should send the next `checked` event. */
  readonly checkDueMs: number
  /** The result of the last check that has reached the end of the partition. */
  readonly action?: Recovery['action'] | undefined
}

export type PartitionState =
  /** `target` is where the partition ended when the source had sent all of `version`. */
  | { readonly name: 'loading'; readonly version?: number; readonly target?: bigint }
  | { readonly name: 'following'; readonly version: number }
  | { readonly name: 'waiting' | 'set-aside' | 'retrying'; readonly stop: Stop }

export interface Measurement {
  /** The sink has made the records before this offset durable. */
  readonly position: bigint
  /** The end of the partition, read after `version`. */
  readonly end: bigint
  /** The latest version of the topic's tables in their source. */
  readonly version: number
  /** Whether the source has yet to send rows of that version, or the sink to complete a reload. */
  readonly isLoading: boolean
}

export type PartitionEvent =
  | { readonly type: 'failed'; readonly failure: TableFailure }
  /** Records that the sink needs were deleted. The log starts at `offset`. */
  | { readonly type: 'lost'; readonly offset: bigint; readonly error: ConnectError }
  | { readonly type: 'stored'; readonly offset: bigint }
  | ({ readonly type: 'measured' } & Measurement)
  | {
      readonly type: 'checked'
      /** The event is ignored if the partition has left this stop. */
      readonly stop: Stop
      /** Undefined unless the caller has read ahead to the end of the partition. */
      readonly recovery: Recovery | undefined
      /** Whether the source lacks the table. That can return, so the partition stays paused. */
      readonly isGone: boolean
    }

/** All but `pause` continue to read at `offset`. For `resume` and `skip`, see `Recovery`. */
export type Effect =
  | { readonly type: 'pause' }
  | { readonly type: 'retry' | 'resume' | 'skip'; readonly offset: bigint }

export interface Transition {
  readonly state: PartitionState
  readonly effect?: Effect
}

/** A converter or a transform has rejected a record, which the task has therefore not seen. */
export class ConversionError extends DataError {}

export const initialState: PartitionState = { name: 'loading' }

/** A trial is cheap while the lock is held, because the task spaces its own attempts. */
const lockBackoff = { initialMs: 1000, maxMs: 5000 }
/** A partition that waits longer for the start of its reload counts as set aside. */
const reloadGraceMs = 60_000

export function stopOf(state: PartitionState | undefined): Stop | undefined {
  return state !== undefined && 'stop' in state ? state.stop : undefined
}

/** The stop of a partition whose records must be discarded instead of delivered. */
export function pausedAt(state: PartitionState | undefined): Stop | undefined {
  return state?.name === 'retrying' ? undefined : stopOf(state)
}

export function transition(
  state: PartitionState,
  event: PartitionEvent,
  nowMs: number,
): Transition {
  switch (event.type) {
    case 'failed':
      return onFailed(state, event.failure, nowMs)
    case 'lost':
      return stopAt(state, new StoppedPartition(event.offset), event.error, nowMs)
    case 'stored': {
      const failed = state.name === 'retrying' ? state.stop.ahead.failure?.record : undefined
      return { state: failed && event.offset > failed.offset ? initialState : state }
    }
    case 'measured':
      return { state: 'stop' in state ? state : onMeasured(state, event) }
    case 'checked':
      return pausedAt(state) === event.stop ? onChecked(state, event, nowMs) : { state }
  }
}

function onFailed(state: PartitionState, failure: TableFailure, nowMs: number): Transition {
  const { record, offset, error } = failure
  const paused = pausedAt(state)
  if (paused !== undefined && paused.ahead.offset <= offset) return { state }
  const old = stopOf(state)
  // A trial that fails in the same way keeps what was read ahead.
  const isSame =
    old?.ahead.offset === offset &&
    old.ahead.failure?.record.offset === record.offset &&
    old.error.message === error.message
  return stopAt(state, isSame ? old.ahead : new StoppedPartition(offset, failure), error, nowMs)
}

function stopAt(
  state: PartitionState,
  ahead: StoppedPartition,
  error: ConnectError,
  nowMs: number,
): Transition {
  const isWait = error instanceof BlockedError
  const last = stopOf(state)
  const old = last?.error instanceof BlockedError === isWait ? last : undefined
  const trials = old === undefined ? 0 : old.trials + 1
  const trialDueMs = nowMs + backoffMs(isWait ? lockBackoff : trialBackoff, trials)
  const stop = {
    ahead,
    error,
    sinceMs: old?.sinceMs ?? nowMs,
    trials,
    trialDueMs,
    checkDueMs: isWait ? trialDueMs : nowMs,
    action: old?.ahead === ahead ? old.action : undefined,
  }
  return { state: { name: isWait ? 'waiting' : 'set-aside', stop }, effect: { type: 'pause' } }
}

/** The lag of a busy table is never 0, so it has caught up once it reaches an earlier end. */
function onMeasured(
  state: Exclude<PartitionState, { stop: Stop }>,
  { position, end, version, isLoading }: Measurement,
): PartitionState {
  if (isLoading) return initialState
  if (state.name === 'following' && state.version === version) return state
  const target = (state.name === 'loading' && state.version === version && state.target) || end
  // The end falls if the topic is created again.
  const hasCaughtUp = position >= target || position >= end
  return hasCaughtUp ? { name: 'following', version } : { name: 'loading', version, target }
}

function onChecked(
  { name }: PartitionState,
  { stop, recovery, isGone }: Extract<PartitionEvent, { type: 'checked' }>,
  nowMs: number,
): Transition {
  if (recovery !== undefined && 'offset' in recovery)
    return { state: initialState, effect: { type: recovery.action, offset: recovery.offset } }
  const delayMs = Math.min((nowMs - stop.sinceMs) / 10, trialBackoff.maxMs)
  const next = recovery ? { ...stop, action: recovery.action, checkDueMs: nowMs + delayMs } : stop
  if (stop.ahead.failure === undefined || isGone || nowMs < stop.trialDueMs)
    return { state: { name: name === 'waiting' ? name : 'set-aside', stop: next } }
  return {
    state: { name: 'retrying', stop: next },
    effect: { type: 'retry', offset: stop.ahead.offset },
  }
}

export function statusOf(state: PartitionState, nowMs: number): TableStatus {
  if (!('stop' in state)) return { state: state.name === 'loading' ? 'LOADING' : 'FOLLOWING' }
  const { ahead, error, action, sinceMs } = state.stop
  const { failure } = ahead
  const isRecent = nowMs - sinceMs < reloadGraceMs
  if (!failure && (action === 'await' || (action !== 'stay' && isRecent)))
    return { state: 'LOADING' }
  const row = failure &&
    error instanceof DataError && {
      reason: `${error instanceof ConversionError ? '' : 'Cannot process a row: '}${error.message}`,
      key: formatRowKey(failure.record.key.value),
    }
  const isRequested = action === 'request' || action === 'await'
  const request = isRequested && {
    remedy: 'Keep the source running: the sink has asked it for a reload.',
  }
  return { ...statusAfter(error), ...row, ...request, column: failure?.column }
}

export function statusAfter(error: ConnectError) {
  return {
    state: error instanceof BlockedError ? 'WAITING' : 'SET_ASIDE',
    reason: error.message,
    remedy: error.hint || 'Correct the table in the source or in the target, or exclude it.',
  } as const
}
