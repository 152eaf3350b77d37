import { readdirSync, readFileSync } from 'node:fs'
import { DecodeError } from '@naru/base'
import { describe, expect, test } from 'vitest'
import { consumerAssignment, consumerSubscription } from './consumer-protocol.ts'
import {
  decodeGroupRecord,
  encodeGroupRecord,
  groupRecordMessages,
  type StoredGroupRecord,
} from './group-records/index.ts'
import { transactionLogKey, transactionLogValue } from './transaction-records.ts'
import type { VersionedMessage } from './versioned-message.ts'

const directory = new URL('../testdata/versioned/', import.meta.url)
const messages = [
  consumerSubscription,
  consumerAssignment,
  ...groupRecordMessages,
  transactionLogKey,
  transactionLogValue,
] as readonly VersionedMessage<unknown>[]

function vectorsOf(message: VersionedMessage<unknown>) {
  const text = readFileSync(new URL(fileOf(message), directory), 'utf8')
  return text
    .trimEnd()
    .split('\n')
    .map((line) => {
      const [version, variant, hex, json] = line.split(' ')
      return {
        version: Number(version),
        variant: variant as string,
        bytes: Buffer.from(hex as string, 'hex'),
        json: json === undefined ? undefined : (JSON.parse(json) as object),
      }
    })
}

function fileOf({ definition }: VersionedMessage<unknown>): string {
  return `${definition.name.replaceAll(/([a-z])([A-Z])/g, '$1-$2').toLowerCase()}.txt`
}

/** The decoded value in the form of Kafka's JSON. */
function toKafkaJson(value: unknown): unknown {
  if (typeof value === 'bigint') return Number(value)
  if (Buffer.isBuffer(value)) return value.toString('base64')
  if (Array.isArray(value)) return value.map(toKafkaJson)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [name, toKafkaJson(field)]),
  )
}

test('messages and vector files correspond one to one', () => {
  expect(readdirSync(directory).sort()).toEqual(messages.map(fileOf).sort())
})

describe.each(messages.map((message) => [message.definition.name, message] as const))(
  '%s',
  (_name, message) => {
    const vectors = vectorsOf(message)

    test('has vectors for every version', () => {
      const [first, last] = message.definition.versions
      const expected = Array.from({ length: last - first + 1 }, (_, i) => first + i)
      expect([...new Set(vectors.map(({ version }) => version))]).toEqual(expected)
    })

    test.each(vectors.filter(({ json }) => json !== undefined))(
      'decode() returns the values that Kafka wrote in version $version',
      ({ bytes, json }) => {
        expect(toKafkaJson(message.decode(bytes))).toMatchObject(json as object)
      },
    )

    test.each(vectors.filter(({ variant }) => variant !== 'unknown'))(
      'encode() returns the bytes that Kafka wrote in version $version $variant',
      ({ version, bytes }) => {
        const encoded = message.encode(version, message.decode(bytes))
        expect(encoded.toString('hex')).toBe(bytes.toString('hex'))
      },
    )

    const withUnknown = vectors.filter(({ variant }) => variant === 'unknown')
    test.runIf(withUnknown.length > 0).each(withUnknown)(
      'decode() skips unknown tagged fields in version $version (KIP-482)',
      ({ version, bytes }) => {
        const full = vectors.find((v) => v.version === version && v.variant === 'full')
        expect(message.decode(bytes)).toEqual(message.decode(full?.bytes as Buffer))
      },
    )

    test('decode() rejects a truncated message', () => {
      for (const { bytes } of vectors.filter(({ variant }) => variant === 'full')) {
        for (let size = 0; size < bytes.length; size++) {
          expect(() => message.decode(bytes.subarray(0, size))).toThrow(DecodeError)
        }
      }
    })
  },
)

test('decodes the known fields of a newer subscription version', () => {
  const value = { topics: ['a'], userData: null, ownedPartitions: [], generationId: 1, rackId: 'r' }
  const newer = Buffer.concat([consumerSubscription.encode(3, value), Buffer.from('more')])
  newer.writeInt16BE(4)
  expect(consumerSubscription.decode(newer)).toEqual(value)
})

describe('group records', () => {
  const offset: StoredGroupRecord = {
    type: 'offsetCommit',
    key: { group: 'g', topic: 't', partition: 3 },
    value: {
      offset: 7n,
      leaderEpoch: 2,
      metadata: '',
      commitTimestamp: 5n,
      expireTimestamp: -1n,
      topicId: 'AAAAAAAAAAAAAAAAAAAAAQ',
    },
  }

  test('round-trip', () => {
    expect(decodeGroupRecord(encodeGroupRecord(offset))).toEqual(offset)
  })

  test('round-trip as tombstones', () => {
    const tombstone = { ...offset, value: null }
    expect(encodeGroupRecord(tombstone).value).toBeNull()
    expect(decodeGroupRecord(encodeGroupRecord(tombstone))).toEqual(tombstone)
  })

  test('have the versions of Apache Kafka 4.3', () => {
    expect(encodeGroupRecord(offset).key.readInt16BE()).toBe(1)
    expect(encodeGroupRecord(offset).value?.readInt16BE()).toBe(4)
  })

  test('keep the topic id of an offset that has an expiration time', () => {
    const expiring = { ...offset, value: { ...offset.value, expireTimestamp: 9n } }
    expect(decodeGroupRecord(encodeGroupRecord(expiring as StoredGroupRecord))).toEqual(expiring)
  })

  test('of unsupported types are skipped', () => {
    const streamsGroup = Buffer.from('0011000167', 'hex')
    expect(decodeGroupRecord({ key: streamsGroup, value: null })).toBeUndefined()
  })
})
