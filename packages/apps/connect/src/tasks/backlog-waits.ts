/**
 * Implements `SinkTaskContext.afterBacklog`: runs an action once all tasks of the sink have stored
 * the records that a topic has now (its *backlog*). For example, a sink may delete the rows that a
 * table's reload lacks only when the reload has arrived from every partition.
 *
 * Waits exist only in memory. The task therefore does not commit past the record that caused a
 * wait, so that a successor receives that record and starts the wait again.
 */
import { backoffMs, type Clock } from '@naru/base'
import { type Client, formatPartition, type TopicPartition } from '@naru/client'
import { BlockedError, ConnectError, type PartitionOffset } from '@naru/connect-api'
import { isTransient, trialBackoff } from './failures.ts'

interface Wait {
  record: PartitionOffset
  readonly action: () => Promise<void>
  /** The end offsets that have yet to be reached, by partition. */
  ends?: Map<number, bigint>
  failure?: { readonly error: ConnectError; readonly trials: number; readonly dueMs: number }
}

/** An offset to commit. `stored` is the task's position, if a wait keeps the offset below that. */
export type HeldOffset = PartitionOffset & { readonly stored?: bigint }

/**
 * Puts the task's real position into the metadata of an offset that it holds back. Tasks read each
 * other's progress from the group's offsets, so two waiting tasks would otherwise deadlock.
 */
export function storedField({ stored }: HeldOffset): string {
  return stored === undefined ? '' : ` stored=${stored}`
}

export class BacklogWaits {
  readonly #client: Client
  readonly #groupId: string
  readonly #signal: AbortSignal
  readonly #waits = new Map<string, Wait>()

  constructor(client: Client, groupId: string, signal: AbortSignal) {
    this.#client = client
    this.#groupId = groupId
    this.#signal = signal
  }

  get isEmpty(): boolean {
    return this.#waits.size === 0
  }

  /** The topics that have an action to run, each with the error of a failed attempt, if any. */
  get pending(): Map<string, ConnectError | undefined> {
    const topics = new Map<string, ConnectError | undefined>()
    for (const { record, failure } of this.#waits.values())
      topics.set(record.topic, failure?.error ?? topics.get(record.topic))
    return topics
  }

  add(record: PartitionOffset, id: string, action: () => Promise<void>): void {
    const key = `${record.topic} ${id}`
    const wait = this.#waits.get(key)
    if (wait === undefined) this.#waits.set(key, { record, action })
    else wait.record = record
  }

  /** Leaves the waits of these partitions to their next owner. */
  close(partitions: readonly TopicPartition[]): void {
    const names = new Set(partitions.map(formatPartition))
    for (const [key, { record }] of this.#waits) {
      if (names.has(formatPartition(record))) this.#waits.delete(key)
    }
  }

  /** Returns the offsets that may be committed for the `stored` positions. */
  hold(stored: readonly PartitionOffset[]): HeldOffset[] {
    const waits = Map.groupBy(this.#waits.values(), ({ record }) => formatPartition(record))
    return stored.map((position) => {
      let { offset } = position
      for (const { record } of waits.get(formatPartition(position)) ?? []) {
        if (record.offset < offset) offset = record.offset
      }
      return offset < position.offset ? { ...position, offset, stored: position.offset } : position
    })
  }

  /**
   * Runs the actions that are due. `stored` has the positions of this task.
   * @param retryClock If given, an action that is blocked, or fails permanently, is tried again.
   */
  async poll(stored: readonly PartitionOffset[], retryClock?: Clock): Promise<void> {
    const { groups } = this.#client.admin
    const positions = new Map<string, bigint>()
    for (const each of await groups.offsets(this.#groupId, { requireStable: false })) {
      const held = / stored=(\d{1,19})/.exec(each.metadata)?.[1]
      positions.set(formatPartition(each), held === undefined ? each.offset : BigInt(held))
    }
    for (const each of stored) positions.set(formatPartition(each), each.offset)
    for (const [key, wait] of this.#waits) {
      if (!(await this.#isDue(wait, positions))) continue
      if (retryClock === undefined) await wait.action()
      else if (!(await tryAction(wait, retryClock))) continue
      this.#waits.delete(key)
    }
  }

  async #isDue(wait: Wait, positions: ReadonlyMap<string, bigint>): Promise<boolean> {
    const [client, { topic }] = [this.#client, wait.record]
    wait.ends ??= await client.offsets(topic, 'latest', undefined, 'read_uncommitted')
    for (const [partition, until] of wait.ends) {
      const from = positions.get(formatPartition({ topic, partition })) ?? 0n
      if (from < until) {
        // Records that were deleted unread have not been stored.
        const start = (await client.offsets(topic, 'earliest', [partition])).get(partition) ?? 0n
        if (from < start) return false
        if (await hasRecords(client, { topic, partition, from, until }, this.#signal)) return false
      }
      wait.ends.delete(partition)
    }
    return true
  }
}

/** An action can lock and rewrite a table before it fails, so attempts get 5% of the time. */
async function tryAction(wait: Wait, clock: Clock): Promise<boolean> {
  const { trials = 0, dueMs = 0 } = wait.failure ?? {}
  const startMs = clock.monotonic()
  if (startMs < dueMs) return false
  try {
    await wait.action()
    return true
  } catch (error) {
    if (error instanceof BlockedError) {
      // The task spaces its own attempts at a lock.
      wait.failure = { error, trials, dueMs: startMs }
      return false
    }
    if (!(error instanceof ConnectError) || isTransient(error)) throw error
    const delayMs = Math.max(backoffMs(trialBackoff, trials), 20 * (clock.monotonic() - startMs))
    wait.failure = { error, trials: trials + 1, dueMs: startMs + delayMs }
    return false
  }
}

interface OffsetRange extends TopicPartition {
  /** Default: the partition's start. */
  readonly from: bigint | undefined
  readonly until: bigint
}

/**
 * Whether the range has records that a sink has yet to read. Comparing offsets is not enough,
 * because a sink may stay before the transaction markers and aborted records at a log's end.
 */
export async function hasRecords(
  client: Client,
  { topic, partition, from, until }: OffsetRange,
  signal: AbortSignal,
): Promise<boolean> {
  const stable = await client.offsets(topic, 'latest', [partition], 'read_committed')
  if ((stable.get(partition) ?? 0n) < until) return true
  const range = { partitions: [partition], from: from ?? 'earliest', until } as const
  // The sink's own consumer reports a gap.
  const options = { ...range, signal, tracing: false, onGap() {} }
  for await (const _ of client.consume(topic, options)) return true
  signal.throwIfAborted()
  return false
}
