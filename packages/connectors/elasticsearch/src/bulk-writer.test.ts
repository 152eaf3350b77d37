import type { SinkRecord } from '@naru/connect-api'
import { configure } from '@naru/connect-api/testing'
import { Decimal, type Value } from '@naru/data'
import { foregroundClock } from '@naru/platform'
import { expect, it } from 'vitest'
import { BulkWriter } from './bulk-writer.ts'
import type { ItemResult } from './cluster.ts'
import { connectors } from './index.ts'
import { operationOf } from './operations.ts'

const configOf = (method: string) =>
  configure(connectors[0], {
    'connection.url': 'http://search',
    'write.method': method,
    'batch.size': '4',
    'retry.backoff.ms': '0',
    'topic.index.map': 'tt:other,t:mapped',
  })

const recordOf = (key: string, offset: number, value: Value = { offset }): SinkRecord => ({
  topic: 't',
  originalTopic: 't',
  partition: 0,
  offset: BigInt(offset),
  key: { schema: null, value: key },
  value: { schema: null, value },
})

/** Writes the keys. `resultOf` receives the offset of each operation as it is sent. */
function write(keys: string[], resultOf: (offset: number) => ItemResult, method = 'upsert') {
  const config = configOf(method)
  const send = async (text: string) =>
    [...text.matchAll(/"offset":(\d+)/g)].map((match) => resultOf(Number(match[1])))
  const { signal } = new AbortController()
  const writer = new BulkWriter(send, { config, clock: foregroundClock, signal })
  return writer.write(keys.map((key, offset) => operationOf(recordOf(key, offset), config)!))
}

const overloaded = { status: 429, error: { type: 'es_rejected_execution_exception' } }

it('ends with the last write of each document when items are rejected with 429', async () => {
  const keys = Array.from({ length: 60 }, (_, offset) => `k${(offset >> 1) % 7}`)
  const documents = new Map<string, number>()
  const failing = new Set(keys.keys().filter((offset) => offset % 2 === 0))
  await write(keys, (offset) => {
    if (failing.delete(offset)) return overloaded
    documents.set(keys[offset]!, offset)
    return { status: 200 }
  })
  expect(documents).toEqual(new Map(keys.map((key, offset) => [key, offset])))
})

it('restarts the task after max.retries', async () => {
  await expect(write(['a'], () => overloaded)).rejects.toMatchObject({ name: 'RetriableError' })
})

const illegal = (reason: string) => ({ type: 'illegal_argument_exception', reason })
const fieldLimit = 'Limit of total fields [1000] has been exceeded while adding new fields [1]'

it.each([
  [400, { type: 'index_closed_exception', reason: 'closed' }],
  [403, { type: 'cluster_block_exception', reason: 'blocked by: [FORBIDDEN/8/index write (api)]' }],
  [400, illegal('no write index is defined for alias [products]')],
  [400, illegal('pipeline with id [enrich] does not exist')],
  [400, { ...illegal('non-existent pipeline [x]'), header: { processor_type: 'pipeline' } }],
  [400, illegal('Validation Failed: 1: this action would add [2] total shards')],
  [400, illegal('a reason of a later version')],
  [400, illegal(fieldLimit)],
  [400, { type: 'mapper_parsing_exception', caused_by: illegal(fieldLimit) }],
  [400, { type: 'document_parsing_exception', reason: `[1:9] failed to parse: ${fieldLimit}` }],
  [400, { type: 'mapper_parsing_exception', reason: 'Failed to parse mapping [_doc]: x' }],
])('repeats a write after the error %i of the index: %j', async (status, error) => {
  const results = [{ status, error }, { status: 201 }]
  expect(await write(['a'], () => results.shift()!)).toEqual([])
  expect(results).toEqual([])
})

it.each([
  { type: 'mapper_parsing_exception', caused_by: illegal(`For input string: "${fieldLimit}"`) },
  { type: 'strict_dynamic_mapping_exception', reason: 'mapping set to strict' },
  illegal('Document contains at least one immense term in field="name"'),
  illegal('mapper [tags] cannot be changed from type [long] to [text]'),
  { ...illegal('field [ip] not present as part of path [ip]'), header: { processor_type: 'grok' } },
])('blames the document for %j', async (error) => {
  expect(await write(['a'], () => ({ status: 400, error }))).toMatchObject([{ error }])
})

it('returns the version conflicts, but not those of its own retries', async () => {
  const [ok, conflict] = [{ status: 200 }, { status: 409, error: { type: 'conflict' } }]
  const results = [ok, overloaded, conflict, conflict, ok]
  const ignored = await write(['a', 'a', 'b'], () => results.shift()!, 'insert')
  expect(ignored.map(({ operation }) => operation.id)).toEqual(['b'])
})

it('writes numbers exactly to the mapped index, or rejects the record', () => {
  const operation = (method: string, n: Value) =>
    operationOf(recordOf('k', 0, { n }), configOf(method))
  const decimal = new Decimal('0.12345678901234567891')
  expect(operation('insert', decimal)).toMatchObject({
    index: 'mapped',
    text: expect.stringContaining('{"n":0.12345678901234567891}'),
  })
  expect(operation('upsert', new Decimal('19.99'))?.text).toContain('{"n":19.99}')
  expect(() => operation('upsert', decimal)).toThrow('would round')
  expect(() => operation('insert', [NaN])).toThrow('cannot hold the number NaN')
})
