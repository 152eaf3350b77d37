import { DecodeError } from '@naru/base'
import { electionCauses } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { emptyImage } from '../image.ts'
import { remainingCause } from '../partition-image.ts'
import { directoryOfBroker, idOf } from '../testing/cluster.ts'
import { decodeMetadataRecords, encodeMetadataRecords, type MetadataRecord } from './records.ts'
import { replay } from './replay.ts'

/** Version 0 records: a cluster, one broker, a topic with one partition, and a deleted topic. */
const version0Bytes = Buffer.from(
  [
    '08', // records
    '0000026300', // cluster 'c'
    '0700116d657461646174612e76657273696f6e001d00', // feature metadata.version 29
    '0100000000010000000000000004', // broker 1, epoch 4
    `${'00'.repeat(15)}05`, // incarnation
    '00', // no rack
    '020a504c41494e5445585402680000238400', // PLAINTEXT h:9092
    `02${'00'.repeat(14)}03e900`, // one directory
    `0200${'00'.repeat(15)}01076f726465727300`, // topic 'orders'
    `0300${'00'.repeat(15)}0100000000`, // partition 0 of it
    `0200000001`, // replicas [1]
    `02${'00'.repeat(14)}03e9`, // directories
    '0200000001', // ISR [1]
    '00000001000000030000000500', // leader 1, epochs 3 and 5
    `0200${'00'.repeat(15)}0205676f6e6500`, // topic 'gone'
    `0400${'00'.repeat(15)}0200`, // removed
    '0600000000000000138800', // producer ids from 5000
  ].join(''),
  'hex',
)

it('replays version 0 records and leaves the broker fenced', () => {
  const image = emptyImage()
  for (const record of decodeMetadataRecords(version0Bytes)) replay(image, record)
  expect(image.brokers.get(1)).toMatchObject({
    brokerEpoch: 4n,
    isFenced: true,
    metadataDirectory: idOf(0),
    features: [],
  })
  expect(image.topics.get('orders')?.partitions).toEqual([
    {
      topicId: idOf(1),
      partition: 0,
      replicas: [1],
      directories: [directoryOfBroker(1)],
      isr: [1],
      leader: 1,
      leaderEpoch: 3,
      partitionEpoch: 5,
      elr: [],
      lastKnownElr: [],
      minIsr: 1,
      isFlushed: true,
      isRecovering: false,
      electionCause: 'clean',
      addingReplicas: [],
      removingReplicas: [],
      removedReplicas: [],
    },
  ])
  expect(image.nextProducerId).toBe(5_000n)
})

it('decodes version 1 of the broker and partition records', () => {
  const hex = [
    '02', // records
    '0101000000010000000000000004', // broker 1, epoch 4
    `${'00'.repeat(15)}05000101`, // incarnation; no rack, endpoints or directories
    `${'00'.repeat(15)}06`, // metadata directory
    '020266000100050000', // feature 'f', 1 to 5
    `0301${'00'.repeat(15)}0100000000`, // partition 0
    `020000000102${'00'.repeat(15)}060200000001`, // replicas, directories and ISR
    '000000010000000300000005', // leader 1, epochs 3 and 5
    '02000000020200000003', // ELR [2], last known ELR [3]
    '000000020001', // min ISR 2, not flushed, recovering
    '02000000040200000005020000000600', // adding [4], removing [5], removed [6]
  ]
  expect(decodeMetadataRecords(Buffer.from(hex.join(''), 'hex'))).toMatchObject([
    { metadataDirectory: idOf(6), features: [{ name: 'f', min: 1, max: 5 }], hostId: null },
    {
      leaderEpoch: 3,
      elr: [2],
      lastKnownElr: [3],
      minIsr: 2,
      isFlushed: false,
      isRecovering: true,
      electionCause: 'unknown',
      addingReplicas: [4],
      removingReplicas: [5],
      removedReplicas: [6],
    },
  ])
})

it('replays a downgrade below the baseline by dropping what the lower level lacks', () => {
  const image = emptyImage()
  replay(image, { type: 'remoteStore', storeId: 's', backupStamp: 1n })
  replay(image, { type: 'storageStamps', nodeId: 1, stamps: [{ storageId: 'a', stamp: 1n }] })
  for (const level of [9, 14]) replay(image, { type: 'feature', name: 'naru.version', level })
  expect([image.remoteStoreId, image.storageStamps.size]).toEqual([undefined, 1])
})

it('does not write a record below its feature level', () => {
  const change: MetadataRecord = { type: 'change', timestampMs: 1n, cause: '' }
  expect(() => encodeMetadataRecords([change], 13)).toThrow('no record change')
})

const int32 = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
const nodes = fc.array(int32, { maxLength: 4 })
const uuids = fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => {
  return Buffer.from(bytes).toString('base64url')
})
const state = {
  partition: int32,
  leader: int32,
  leaderEpoch: int32,
  partitionEpoch: int32,
  isr: nodes,
  elr: nodes,
  lastKnownElr: nodes,
}
const partitions = fc
  .record({
    type: fc.constant('partition' as const),
    topicId: uuids,
    replicas: nodes,
    directories: fc.array(uuids, { maxLength: 4 }),
    minIsr: int32,
    isFlushed: fc.boolean(),
    isRecovering: fc.boolean(),
    electionCause: fc.constantFrom(...electionCauses),
    addingReplicas: nodes,
    removingReplicas: nodes,
    removedReplicas: nodes,
    ...state,
  })
  .map((record) => ({ ...record, electionCause: remainingCause(record, record) }))
const partitionStates = fc.record({
  type: fc.constant('partitionStates' as const),
  topicId: uuids,
  partitions: fc.array(fc.record(state), { maxLength: 3 }),
})

it('partition records round-trip', async () => {
  const compact: fc.Arbitrary<MetadataRecord> = fc.oneof(partitions, partitionStates)
  await fc.assert(
    fc.property(fc.array(compact), (records) => {
      expect(decodeMetadataRecords(encodeMetadataRecords(records))).toEqual(records)
    }),
  )
})

it('arbitrary bytes either decode or throw DecodeError', async () => {
  const corrupted = (original: Buffer) =>
    fc.record({ index: fc.nat(original.length - 1), byte: fc.nat(255) }).map(({ index, byte }) => {
      const bytes = Buffer.from(original)
      bytes[index] = byte
      return bytes
    })
  const compact: fc.Arbitrary<MetadataRecord> = fc.oneof(partitions, partitionStates)
  const bytesOf = fc.oneof(
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    corrupted(version0Bytes),
    fc.array(compact).chain((records) => corrupted(encodeMetadataRecords(records))),
  )
  await fc.assert(
    fc.property(bytesOf, (bytes) => {
      try {
        decodeMetadataRecords(bytes)
      } catch (error) {
        expect(error).toBeInstanceOf(DecodeError)
      }
    }),
  )
})
