import { assert, DecodeError } from '@naru/base'
import { AbortIndex, type DerivedState } from '@naru/log'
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

  restore(stored: {
    producers: Buffer | undefined
    epochs: Buffer | undefined
    offset: bigint
  }): boolean {
    let snapshot = emptySnapshot
    try {
      if (stored.producers !== undefined) snapshot = decodeProducerSnapshot(stored.producers)
    } catch (error) {
      if (error instanceof DecodeError) return false
      throw error
    }
    this.producers.restore(snapshot.entries, snapshot.unreplicated)
    this.aborted.restore(snapshot.abortIndex)
    const starts = stored.epochs === undefined ? undefined : decodeLeaderEpochs(stored.epochs)
    for (const { epoch, startOffset } of starts ?? []) {
      // Replay restores later epochs.
      if (startOffset <= stored.offset) this.epochs.assign(epoch, startOffset)
    }
    return true
  }

  /** Replaces the producers with those of another replica's snapshot. */
  restoreProducers(snapshot: Buffer): void {
    this.producers.restore(decodeProducerSnapshot(snapshot).entries)
  }

  reset(): void {
    this.producers.restore([])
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

  capture(): { producers: Buffer; epochs: Buffer } {
    return {
      producers: encodeProducerSnapshot(this.producers.entries(), {
        unreplicated: this.producers.unstable.unreplicated,
        abortIndex: this.aborted.capture(),
      }),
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
