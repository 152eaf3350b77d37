import { runSliced, type Slicer } from '@naru/async'
import { assert, DecodeError } from '@naru/base'
import { AbortIndex, type CapturedState, type DerivedState } from '@naru/log'
import {
  decodeLeaderEpochs,
  decodeProducerSnapshot,
  emptySnapshot,
  encodeLeaderEpochs,
  encodeProducerSnapshot,
  LeaderEpochs,
  ProducerState,
} from '@naru/partition'
import { type BatchHeader, decodeMarker, isControl } from '@naru/records'

/** State that is derived from the log: producers, aborted transactions and leader epochs. */
export class PartitionState implements DerivedState {
  readonly producers = new ProducerState()
  readonly aborted = new AbortIndex()
  readonly epochs = new LeaderEpochs()
  readonly #slicer: Slicer | undefined

  /** Without a slicer, snapshots are encoded and restored in one step. */
  constructor(slicer?: Slicer) {
    this.#slicer = slicer
  }

  async restore(stored: {
    producers: Buffer | undefined
    epochs: Buffer | undefined
    offset: bigint
  }): Promise<boolean> {
    let snapshot = emptySnapshot
    try {
      if (stored.producers !== undefined)
        snapshot = await runSliced(decodeProducerSnapshot(stored.producers), this.#slicer)
    } catch (error) {
      if (error instanceof DecodeError) return false
      throw error
    }
    await runSliced(this.producers.restore(snapshot.entries, snapshot.unreplicated), this.#slicer)
    this.aborted.restore(snapshot.abortIndex)
    const starts = stored.epochs === undefined ? undefined : decodeLeaderEpochs(stored.epochs)
    for (const { epoch, startOffset } of starts ?? []) {
      // Replay restores later epochs.
      if (startOffset <= stored.offset) this.epochs.assign(epoch, startOffset)
    }
    return true
  }

  /** Replaces the producers with those of another replica's snapshot. */
  async restoreProducers(snapshot: Buffer): Promise<void> {
    const { entries } = await runSliced(decodeProducerSnapshot(snapshot), this.#slicer)
    await runSliced(this.producers.restore(entries), this.#slicer)
  }

  reset(): void {
    this.producers.clear()
    this.aborted.restore()
    this.epochs.clear()
  }

  truncateEnd(endOffset: bigint): void {
    this.epochs.truncateEnd(endOffset)
  }

  replay(header: BatchHeader, batch?: Buffer): void {
    if (isControl(header.attributes)) this.#replayMarker(header, batch)
    else this.producers.append(header)
    this.epochs.assign(header.leaderEpoch, header.baseOffset)
  }

  epochOf(offset: bigint): number | undefined {
    return this.epochs.epochOf(offset)
  }

  capture(): CapturedState {
    const steps = encodeProducerSnapshot(this.producers.entries(), {
      unreplicated: [...this.producers.unstable.unreplicated],
      abortIndex: this.aborted.capture(),
    })
    return {
      encodeProducers: () => runSliced(steps, this.#slicer),
      epochs: encodeLeaderEpochs(this.epochs.entries),
    }
  }

  #replayMarker(header: BatchHeader, batch: Buffer | undefined): void {
    assert(batch !== undefined, () => `Control batch ${header.baseOffset} was not read`)
    const marker = decodeMarker(batch, header)
    if (marker === undefined) return
    const completed = this.producers.appendMarker(header, marker)
    if (completed !== undefined && !marker.isCommit) this.aborted.append(completed)
  }
}
