import { silentLogger } from '@naru/base'
import type { ConnectRecord, RawConfig, TransformPlugin } from '@naru/connect-api'
import { nullData } from '@naru/data'
import { SimulatedClock } from '@naru/fakes'
import { SchemaRegistryError } from '@naru/serdes'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { converters } from '../plugins/converters.ts'
import { isInvalidData } from '../plugins/invalid-data.ts'
import { testPlanner } from '../testing/planner.ts'
import { predicates } from '../transforms/predicates.ts'
import { transformations } from '../transforms/transformations.ts'
import { ErrorHandler } from './error-handler.ts'
import { RecordPipeline } from './record-pipeline.ts'
import type { TaskRun } from './task.ts'

const source = { name: 'a', 'connector.class': 'TestSource', 'errors.tolerance': 'all' }
const record: ConnectRecord = { topic: 't', key: nullData, value: { schema: null, value: 'text' } }
const named = (name: string) => Object.assign(new Error('failed'), { name })
const registryError = (status: number, errorCode: number) =>
  new SchemaRegistryError('failed', { status, errorCode })

/** Converts one record. The transform `Failing` throws `error`. */
async function outcomeOf(config: RawConfig, error?: unknown): Promise<string> {
  const failing: TransformPlugin = {
    name: 'Failing',
    keys: {},
    create: () => () => {
      throw error
    },
  }
  const plugins = { transformations: [...transformations, failing], predicates }
  const plan = await testPlanner().plan(source)
  using resources = new DisposableStack()
  const run = {
    plan: { ...plan, resolved: { ...plan.resolved, transforms: 't', ...config } },
    host: { planner: { plugins }, onSkipped() {} },
    context: { resources },
    clock: new SimulatedClock(),
    logger: silentLogger,
  } as unknown as TaskRun
  return await new RecordPipeline(run, new ErrorHandler(run)).encode([record]).then(
    (records) => (records.length === 0 ? 'skipped' : 'written'),
    ({ name }) => (name === 'RetriableError' ? 'restarted' : 'failed'),
  )
}

it.each([
  ['DataError', 'skipped', named('DataError')],
  ['SerializationError', 'skipped', named('SerializationError')],
  ['an unknown schema id', 'skipped', registryError(404, 40403)],
  ['an incompatible schema', 'skipped', registryError(409, 409)],
  ['RetriableError', 'restarted', named('RetriableError')],
  ['an unreachable registry', 'restarted', new SchemaRegistryError('failed')],
  ['a wrong path of the registry', 'failed', registryError(404, 404)],
  ['a read-only registry', 'failed', registryError(422, 42205)],
  ['TypeError', 'failed', new TypeError('failed')],
  ['a system error', 'failed', Object.assign(new Error('failed'), { code: 'EMFILE' })],
])('with errors.tolerance=all, %s from a plugin means %s', async (_, outcome, error) => {
  expect(await outcomeOf({ 'transforms.t.type': 'Failing' }, error)).toBe(outcome)
})

it('a record that a built-in transform cannot parse is skipped', async () => {
  const config = {
    'transforms.t.type': 'TimestampConverter$Value',
    'transforms.t.target.type': 'Timestamp',
    'transforms.t.format': 'yyyy',
  }
  expect(await outcomeOf(config)).toBe('skipped')
})

const localConverters = converters.filter(
  ({ keys }) => !Object.keys(keys).some((key) => key.endsWith('registry.url')),
)

it.each(localConverters)('$name blames the record for all that it rejects', async ({ name }) => {
  const plan = await testPlanner().plan({ ...source, 'value.converter': name })
  const converter = plan.converters.value.create?.({ fetch, anonymousFetch: fetch })
  const type = fc.constantFrom('int8', 'int64', 'string', 'bytes', 'boolean', 'timestamp')
  const schema = fc.option(fc.record({ type }))
  const data = fc.record({ schema, value: fc.oneof(fc.jsonValue(), fc.bigInt(), fc.double()) })
  const envelope = fc.record({ schema: fc.oneof(schema, fc.jsonValue()), payload: fc.jsonValue() })
  const bytes = fc.oneof(
    fc.uint8Array(),
    fc.oneof(envelope, fc.jsonValue()).map((value) => Buffer.from(JSON.stringify(value))),
  )
  const check = (convert: () => unknown) => {
    try {
      convert()
    } catch (error) {
      if (!isInvalidData(error)) throw error
    }
  }
  await fc.assert(
    fc.property(data, bytes, (written, read) => {
      check(() => converter?.serialize('t', written as never))
      check(() => converter?.deserialize('t', Buffer.from(read)))
    }),
  )
})
