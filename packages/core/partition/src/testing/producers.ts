import type { ProducerEntry } from '../producer-entry.ts'
import { decodeProducerSnapshot, encodeProducerSnapshot } from '../producer-snapshot.ts'
import { ProducerState } from '../producer-state.ts'

/** Runs a generator to its end. */
export function runSteps<T>(steps: Generator<void, T>): T {
  let step = steps.next()
  while (!step.done) step = steps.next()
  return step.value
}

/** A copy with own properties, which a test can compare. */
export function plainEntry(entry: ProducerEntry): ProducerEntry {
  const { producerId, epoch, batches, lastTimestamp, coordinatorEpoch } = entry
  const { transactionFirstOffset } = entry
  return { producerId, epoch, batches, lastTimestamp, coordinatorEpoch, transactionFirstOffset }
}

export function snapshotOf(state: ProducerState): Buffer {
  return Buffer.concat(runSteps(encodeProducerSnapshot(state.entries())))
}

export function stateOf(snapshot: Buffer): ProducerState {
  const state = new ProducerState()
  runSteps(state.restore(runSteps(decodeProducerSnapshot(snapshot)).entries))
  return state
}
