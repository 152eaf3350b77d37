/**
 * The metadata state machine: applies the log to the local image and publishes changes to a
 * follower.
 */

import { SerialQueue } from '@naru/async'
import type { Clock, Logger } from '@naru/base'
import {
  captureImage,
  decodeMetadataRecords,
  emptyImage,
  encodingLevel,
  type MetadataImage,
  type MetadataRecord,
  MetadataRecordsWriter,
  readMetadataRecords,
  replaceImage,
  replay,
  replayWithEvents,
  type TimelineEvent,
} from '@naru/metadata'
import { logClusterEvents } from './event-log.ts'
import type { StateMachine } from './quorum/state-machine.ts'

/**
 * Reacts to metadata changes. Calls are serialized, and the follower must handle its own errors.
 */
export interface MetadataFollower {
  /** Loads the initial image. */
  initialize(): Promise<void>
  /** Called with the records of one or more entries. The image may be ahead of the records. */
  applyRecords(records: readonly MetadataRecord[]): Promise<void>
  /** Called after a snapshot has replaced the image. */
  applySnapshot(): Promise<void>
}

/** Stores events by entry; see {@link Timeline}. */
export interface EventRecorder {
  apply(index: bigint, events: readonly TimelineEvent[]): void
  restored(index: bigint): void
  checkpoint(index: bigint): void
}

/** Records not yet published to the follower, and the index of their last entry. */
interface PendingRecords {
  readonly records: (readonly MetadataRecord[])[]
  index: bigint
}

/** Snapshot records that are encoded or decoded per event-loop tick. */
const recordsPerTick = 2_000

export interface MetadataStateMachineOptions {
  readonly clock: Clock
  readonly recorder?: EventRecorder | undefined
  /** Called before `onApplied` for the same records. Snapshots produce no events. */
  readonly onEvents?: ((events: readonly TimelineEvent[]) => void) | undefined
  /** Runs one step per tick before a snapshot is restored. `onApplied` gets the same array. */
  readonly prepareSnapshot?: ((records: readonly MetadataRecord[]) => Iterable<void>) | undefined
  readonly onApplied: (records: readonly MetadataRecord[]) => void
  /** Called if the follower throws, which violates its contract. */
  readonly onFatal: (error: unknown) => void
}

export class MetadataStateMachine implements StateMachine {
  readonly image: MetadataImage = emptyImage()
  readonly #options: MetadataStateMachineOptions
  #follower: MetadataFollower | undefined
  #logger: Logger | undefined
  readonly #publishQueue = new SerialQueue({ stopsOnFailure: true })
  #pending: PendingRecords | undefined
  #appliedIndex = 0n
  #followedIndex = 0n

  constructor(options: MetadataStateMachineOptions) {
    this.#options = options
  }

  /** Index of the last entry that the follower has processed. */
  get followedIndex(): bigint {
    return this.#followedIndex
  }

  /** Logs the events of later entries. Called after startup, which replays the earlier entries. */
  startLogging(logger: Logger): void {
    this.#logger = logger
  }

  /** Resolves once `follower` has loaded the current image. */
  follow(follower: MetadataFollower): Promise<void> {
    this.#follower = follower
    return this.#enqueue(async () => {
      const index = this.#appliedIndex
      await follower.initialize()
      return index
    })
  }

  /** Resolves once the follower has processed all applied entries. */
  awaitFollower(): Promise<void> {
    return this.#publishQueue.drain()
  }

  apply(payload: Buffer, index: bigint): void {
    const records = decodeMetadataRecords(payload)
    const { recorder, onEvents, onApplied } = this.#options
    const events = replayWithEvents(this.image, records)
    this.#appliedIndex = index
    recorder?.apply(index, events)
    if (this.#logger !== undefined) logClusterEvents(this.#logger, events)
    onEvents?.(events)
    if (this.#follower === undefined) this.#followedIndex = index
    else this.#publish(this.#follower, records, index)
    onApplied(records)
  }

  /** Captures the current records and encodes them over several event-loop ticks. */
  async snapshot(index: bigint): Promise<Buffer> {
    this.#options.recorder?.checkpoint(index)
    const writer = new MetadataRecordsWriter(encodingLevel(this.image, []))
    for (const record of captureImage(this.image)) {
      writer.add(record)
      if (writer.count % recordsPerTick === 0) await this.#nextTick()
    }
    return writer.finish()
  }

  /** Builds a second image, so that no reader of the first sees a part of the snapshot. */
  async prepareRestore(state: Buffer, index: bigint): Promise<() => void> {
    const image = emptyImage()
    const records: MetadataRecord[] = []
    for (const record of readMetadataRecords(state)) {
      replay(image, record)
      records.push(record)
      if (records.length % recordsPerTick === 0) await this.#nextTick()
    }
    for (const _step of this.#options.prepareSnapshot?.(records) ?? []) await this.#nextTick()
    return () => this.#restore(image, records, index)
  }

  #restore(image: MetadataImage, records: readonly MetadataRecord[], index: bigint): void {
    replaceImage(this.image, image)
    this.#options.recorder?.restored(index)
    this.#appliedIndex = index
    // Later records must not be coalesced into a batch that precedes the snapshot.
    this.#pending = undefined
    const follower = this.#follower
    if (follower === undefined) this.#followedIndex = index
    else void this.#enqueue(() => follower.applySnapshot().then(() => index))
    this.#options.onApplied(records)
  }

  #nextTick(): Promise<void> {
    return new Promise((resolve) => this.#options.clock.setImmediate(resolve))
  }

  /**
   * Coalesces changes while the follower is busy: startup may replay weeks of partition changes.
   */
  #publish(follower: MetadataFollower, records: readonly MetadataRecord[], index: bigint): void {
    if (this.#pending !== undefined) {
      this.#pending.records.push(records)
      this.#pending.index = index
      return
    }
    const pending: PendingRecords = { records: [records], index }
    this.#pending = pending
    void this.#enqueue(async () => {
      if (this.#pending === pending) this.#pending = undefined
      await follower.applyRecords(pending.records.flat())
      return pending.index
    })
  }

  /** `work` resolves with the index of the last entry that it processed. */
  #enqueue(work: () => Promise<bigint>): Promise<void> {
    const published = this.#publishQueue.run(async () => {
      this.#followedIndex = await work()
    })
    published.catch(this.#options.onFatal)
    return published
  }
}
