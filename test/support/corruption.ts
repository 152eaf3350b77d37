/** Silent corruption of a broker's files. */
import {
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  truncateSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { batchesOf, readBatchHeader } from '@naru/records'
import type { ClusterBroker } from './cluster-broker.ts'

/** A byte position past the batch header, inside the records. */
const positionInBatch = 100

/** The files of a partition's segments, oldest first. */
export function segmentsOf(broker: ClusterBroker, name: string): string[] {
  const directory = broker.directoryOf(name)
  const names = readdirSync(directory).filter((file) => file.endsWith('.log'))
  return names.sort().map((file) => join(directory, file))
}

/**
 * Flips a bit in the records of the batch that begins at `offset`, by default the segment's middle
 * one. Returns the batch's base offset.
 */
export function flipBit(segment: string, offset?: bigint): bigint {
  const batches = [...batchesOf(readFileSync(segment))]
  const index =
    offset === undefined
      ? batches.length >> 1
      : batches.findIndex((batch) => readBatchHeader(batch).baseOffset === offset)
  const inBatch = Math.min(positionInBatch, (batches[index] as Buffer).length - 1)
  const position = batches.slice(0, index).reduce((bytes, { length }) => bytes + length, inBatch)
  const file = openSync(segment, 'r+')
  try {
    const byte = Buffer.alloc(1)
    readSync(file, byte, 0, 1, position)
    byte[0] = (byte[0] as number) ^ 0x10
    writeSync(file, byte, 0, 1, position)
  } finally {
    closeSync(file)
  }
  return readBatchHeader(batches[index] as Buffer).baseOffset
}

/** Truncates the active segment to half its size. */
export function truncateTail(broker: ClusterBroker, name: string): void {
  const segment = segmentsOf(broker, name).at(-1) as string
  truncateSync(segment, readFileSync(segment).length >> 1)
}

/** Deletes the partition's directory. */
export function removeLog(broker: ClusterBroker, name: string): void {
  rmSync(broker.directoryOf(name), { recursive: true })
}
