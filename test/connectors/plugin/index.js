// A third-party package with which the tests of the worker script its connectors.
import { appendFile } from 'node:fs/promises'
import {
  ConnectError,
  DataError,
  defineSink,
  defineSource,
  RetriableError,
  sleep,
} from '@naru/connect-api'

const nothing = { schema: null, value: null }
const documentation = 'See the tests.'

/** Six endless sequences, which the tasks divide among themselves. */
const sequences = defineSource({
  name: 'Sequences',
  keys: { topic: { type: 'string', documentation } },
  supportsExactlyOnce: () => true,
  async *read({ config: { topic }, taskId, taskCount, offset, clock, signal }) {
    const ids = [0, 1, 2, 3, 4, 5].filter((id) => id % taskCount === taskId)
    const positions = await Promise.all(
      ids.map(async (id) => ({ id, n: (await offset({ id }))?.n ?? 0 })),
    )
    while (!signal.aborted) {
      yield {
        records: positions.map(({ id, n }) => ({
          topic,
          key: nothing,
          value: { schema: null, value: `${id}:${n}` },
        })),
        offsets: positions.map((position) => ({
          partition: { id: position.id },
          offset: { n: ++position.n },
        })),
      }
      await sleep(clock, 50, signal)
    }
  },
})

/** Fails as its password says, and quotes the password. */
const login = defineSource({
  name: 'Login',
  keys: { password: { type: 'password', documentation } },
  async *read({ config: { password }, logger, clock, signal }) {
    logger.info('logging-in', { password })
    if (password.startsWith('flaky')) throw new RetriableError(`Timeout for ${password}`)
    if (password.startsWith('wrong'))
      throw new ConnectError(`Access denied for ${password}`, { hint: 'Check password' })
    yield {
      records: [{ topic: 'logins', key: nothing, value: { schema: null, value: password.length } }],
    }
    await sleep(clock, 3_600_000, signal)
  },
})

/** Starts at `from`, and holds records back until the value "flush". Rejects the value "bad". */
const buffer = defineSink({
  name: 'Buffer',
  keys: {
    file: { type: 'string', documentation },
    from: { type: 'int', default: '0', documentation },
  },
  storesOffsets: true,
  async start({ config, resolvePath, reportError }) {
    const buffered = []
    const flushed = new Map()
    return {
      open: async (partitions) =>
        config.from === 0
          ? []
          : partitions.map((each) => ({ ...each, offset: BigInt(config.from) })),
      async put(records) {
        buffered.push(...records)
        const count = buffered.findLastIndex(({ value }) => value.value === 'flush') + 1
        for (const record of buffered.splice(0, count)) {
          const { originalTopic: topic, partition, offset, value } = record
          if (value.value === 'bad') await reportError(record, new DataError('The value is bad'))
          else await appendFile(await resolvePath(config.file), `${record.topic}:${value.value}\n`)
          flushed.set(topic, { topic, partition, offset: offset + 1n })
        }
      },
      preCommit: async () => [...flushed.values()],
    }
  },
})

/** Copies the values of the topic `control`, starting at offsets that it does not have. */
const relay = defineSource({
  name: 'Relay',
  keys: { servers: { type: 'list', default: '', documentation } },
  async *read({ config, readTopic, clock, signal }) {
    const offsets = new Map([[0, 99n]])
    while (!signal.aborted) {
      for (const { partition, offset, value } of await readTopic(
        'control',
        offsets,
        config.servers,
      )) {
        offsets.set(partition, offset + 1n)
        const data = { schema: null, value: Number(value) }
        yield { records: [{ topic: 'relayed', key: nothing, value: data }] }
      }
      await sleep(clock, 50, signal)
    }
  },
})

/** Copies one row, and would never delete it. */
const copier = defineSource({
  name: 'Copier',
  keys: { topic: { type: 'string', documentation } },
  copiesWithoutDeletes: () => true,
  async *read({ config: { topic }, fieldVisibility, requestCommit, clock, signal }) {
    const hidden = ['id', 'ssn'].filter((field) => fieldVisibility?.(topic, field) === 'hidden')
    requestCommit()
    yield {
      records: [{ topic, key: nothing, value: { schema: null, value: { hidden } } }],
      offsets: [{ partition: { topic }, offset: { copied: true } }],
    }
    await sleep(clock, 3_600_000, signal)
  },
})

export const connectors = [sequences, login, buffer, relay, copier]
