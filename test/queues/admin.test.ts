// `admin.queues` and `naru queue`, against Naru and Apache Kafka.
import type { Client } from '@naru/client'
import { expect, it, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { naru, startNaru } from '../support/naru.ts'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'

const hourMs = 3_600_000
const poll = { timeout: 60_000, interval: 100 }

/** A topic with five records in partition 0, the first five hours old, and an empty partition. */
async function backlog(client: Client) {
  const [topic, group] = [uniqueName('jobs'), uniqueName('workers')]
  await client.admin.createTopic(topic, { partitions: 2 })
  await using producer = client.producer()
  const records = [0, 1, 2, 3, 4].map((index) => ({
    key: `key-${index}`,
    value: `job-${index}`,
    headers: { trace: `${index}` },
    timestamp: BigInt(Date.now() - (5 - index) * hourMs),
  }))
  for (const record of records) await producer.send({ topic, partition: 0, ...record })
  return { topic, group }
}

/** The partitions of a queue, with ages in whole hours. */
async function partitionsOf(client: Client, group: string) {
  const { partitions } = await client.admin.queues.describe(group)
  return partitions.map(({ startOffset, lag, ageMs }) => {
    return [startOffset, lag, ageMs === undefined ? ageMs : Math.round(ageMs / hourMs)]
  })
}

function recordsOf(client: Client, topic: string, from: bigint | 'earliest' = 'earliest') {
  return Array.fromAsync(
    client.consume(topic, {
      from,
      partitions: [0],
      untilEnd: true,
      isolationLevel: 'read_committed',
    }),
    ({ key, value, headers }) =>
      [key, value, ...headers.map((header) => `${header.key}=${header.value}`)].join(' '),
  )
}

describeOnNaruAndKafka((broker) => {
  const run = (...args: string[]) =>
    naru([...args, '--timeout', '1m'], {
      env: { NARU_BOOTSTRAP: broker.bootstrap },
      timeoutMs: 120_000,
    })
  const json = async (...args: string[]) => {
    const { code, stdout, stderr } = await run(...args, '--json')
    expect(code, stderr).toBe(0)
    return JSON.parse(stdout)
  }

  it('depth and age follow seeks, new records and deletions without any worker', async () => {
    const { client } = broker
    const { queues, groups } = client.admin
    const { topic, group } = await backlog(client)
    await queues.seek(group, { to: 1n, topics: [{ topic }] }, { dryRun: true })
    await expect(queues.describe(group)).rejects.toThrow('GROUP_ID_NOT_FOUND')

    await queues.seek(group, { to: 1n, topics: [{ topic }] })
    expect(await queues.list()).toContainEqual(expect.objectContaining({ groupId: group }))
    await expect
      .poll(() => partitionsOf(client, group), poll)
      .toEqual([
        [1n, 4n, 4],
        [0n, 0n, 0],
      ])
    await client.admin.deleteRecords(topic, new Map([[0, 3n]]))
    // Kafka reports an unknown lag if it is slow to find the end offsets.
    await expect
      .poll(() => partitionsOf(client, group), poll)
      .toEqual([
        [3n, 2n, 2],
        [0n, 0n, 0],
      ])
    await expect.poll(() => groups.lag(group), poll).toMatchObject([{ lag: 2n }, { lag: 0n }])

    await groups.resetOffsets(group, { to: 'latest' })
    await expect
      .poll(() => partitionsOf(client, group), poll)
      .toEqual([
        [5n, 0n, 0],
        [0n, 0n, 0],
      ])
    await expect(queues.deleteOffsets(group, [topic, 'other'])).rejects.toThrow('in topic other')
    await queues.deleteOffsets(group, [topic])
    expect(await partitionsOf(client, group)).toEqual([])
    await queues.delete(group)
    await expect(groups.describe(group)).rejects.toThrow('GROUP_ID_NOT_FOUND')
  })

  it('delete --topic removes the state of one topic', async () => {
    const { client } = broker
    const { topic, group } = await backlog(client)
    const { topic: kept } = await backlog(client)
    await client.admin.queues.seek(group, { to: 0n, topics: [{ topic }, { topic: kept }] })
    const topics = async () =>
      new Set((await client.admin.queues.describe(group)).partitions.map((entry) => entry.topic))
    await expect.poll(topics, poll).toEqual(new Set([topic, kept]))
    const { items } = await json('queue', 'delete', group, '--topic', topic, '--yes')
    expect(items).toMatchObject([{ group, topics: [topic] }])
    await expect.poll(topics, poll).toEqual(new Set([kept]))
  })

  it('the records of a share group that is no queue can be previewed and deleted', async () => {
    const { client } = broker
    const { topic, group } = await backlog(client)
    await client.admin.queues.seek(group, { to: 0n, topics: [{ topic }] })
    const remove = ['topic', 'delete-records', topic, '--yes', '--before', '3']
    await json(...remove, '--dry-run')
    expect(await recordsOf(client, topic)).toHaveLength(5)
    await json(...remove)
    expect(await recordsOf(client, topic)).toHaveLength(2)
    await json('topic', 'delete-records', topic, '--yes', '--all', '--force')
    expect(await recordsOf(client, topic)).toHaveLength(0)
  })

  it('queue operations leave a consumer group alone', async () => {
    const { admin } = broker.client
    const { topic, group } = await backlog(broker.client)
    await admin.groups.resetOffsets(group, { to: 2n, topics: [{ topic }] })
    await expect(admin.queues.delete(group)).rejects.toThrow('not a share group')
    await expect(admin.queues.seek(group, { to: 0n })).rejects.toThrow('not a share group')
    expect((await run('queue', 'set', group, '--attempts', '3')).stderr).toContain('`naru group`')
    expect(await admin.groups.offsets(group)).toMatchObject([{ offset: 2n }, { offset: 0n }])
  })

  it('a slow record counts as the oldest, and its worker prevents a seek', async () => {
    const { client } = broker
    const { topic, group } = await backlog(client)
    await json('queue', 'seek', group, '--to', 'earliest', '--topic', topic)
    const slow = Promise.withResolvers<void>()
    const stop = new AbortController()
    const worker = client
      .queue(group)
      .process(topic, ({ offset }) => (offset === 0n ? slow.promise : undefined), {
        concurrency: 5,
        signal: stop.signal,
      })
    try {
      await expect
        .poll(() => partitionsOf(client, group), poll)
        .toEqual([
          [0n, 1n, 5],
          [0n, 0n, 0],
        ])
      // Kafka may report an unknown lag to any one request.
      const [seek, deletion] = await Promise.all([
        run('queue', 'seek', group, '--to', 'latest'),
        run('group', 'delete', group, '--yes'),
        vi.waitFor(async () => {
          const { stdout } = await run('queue', 'describe', group)
          expect(stdout).toContain(`${group} · Stable · 1 member · depth 1`)
          expect(stdout).toMatch(/ 0 +0 +5 +1 +0\+? +5 h ago +1\n/)
        }, poll),
        expect
          .poll(async () => (await json('queue', 'list')).items, poll)
          .toContainEqual(
            expect.objectContaining({ group, members: 1, depth: '1', topics: [topic] }),
          ),
        expect
          .poll(async () => (await json('group', 'lag', group)).items, poll)
          .toMatchObject([{ topic, lag: '1' }]),
      ])
      expect(seek).toMatchObject({ code: 1, stderr: expect.stringContaining('NON_EMPTY_GROUP') })
      expect(deletion.stderr).toContain(`naru queue delete ${group}`)
    } finally {
      slow.resolve()
      stop.abort()
      await worker
    }
    await eventually('the group is empty', async () =>
      (await client.admin.groups.describe(group)).members.length === 0 ? true : undefined,
    )
    expect((await json('queue', 'delete', group, '--yes')).items).toMatchObject([{ group }])
    await expect(client.admin.queues.describe(group)).rejects.toThrow('GROUP_ID_NOT_FOUND')
  })

  it('set enables dead letters, and redrive delivers them again, once', async () => {
    const { client } = broker
    const { topic, group } = await backlog(client)
    const letters = `dlq.${group}`
    const set = ['queue', 'set', group, '--dead-letters', letters, '--attempts']
    const [invalid, unprefixed] = await Promise.all([
      run(...set, '1000'),
      run('queue', 'set', group, '--dead-letters', 'failed'),
      json(...set, '2', '--dry-run'),
    ])
    expect(invalid.stderr).toContain('INVALID_CONFIG')
    expect(unprefixed.stderr).toContain('must start with "dlq."')
    expect(await client.admin.findTopic(letters)).toBeUndefined()
    await json(...set, '2', 'share.auto.offset.reset=earliest')
    const offsetReset = () =>
      client.admin.configs.describe({ kind: 'group', name: group }, ['share.auto.offset.reset'])
    await expect.poll(offsetReset, poll).toMatchObject([{ value: 'earliest' }])

    const done: string[] = []
    let isBroken = true
    const stop = new AbortController()
    const worker = client.queue(group).process(
      topic,
      ({ value, headers }) => {
        if (isBroken && /[13]/.test(String(value))) throw new Error('The job has failed')
        done.push(`${value} ${headers.map(({ key }) => key)}`)
      },
      { signal: stop.signal, onError: () => {} },
    )
    try {
      await expect.poll(() => recordsOf(client, letters), poll).toHaveLength(2)
      isBroken = false
      expect((await run('queue', 'redrive', group)).stderr).toContain('other groups receive them')
      const { items, warnings } = await json('queue', 'redrive', group, '--yes')
      expect(items).toEqual([{ topic, records: 2 }])
      expect(warnings).toEqual([expect.stringContaining(`Other groups and consumers of ${topic}`)])
      const all = [0, 1, 2, 3, 4].map((index) => `job-${index} trace`)
      await expect.poll(() => done.toSorted(), poll).toEqual(all)
      expect((await json('queue', 'redrive', group, '--yes')).items).toEqual([])
    } finally {
      stop.abort()
      await worker
    }
  })

  it('set refuses a compacted dead-letter topic, and describe warns of an unusable one', async () => {
    const { admin } = broker.client
    const { topic, group } = await backlog(broker.client)
    const letters = `dlq.${group}`
    const set = ['queue', 'set', group, '--dead-letters', letters]
    const warnings = async () => (await run('queue', 'describe', group)).stderr
    await admin.queues.seek(group, { to: 'latest', topics: [{ topic }] })
    await json(...set)
    await admin.alterTopicConfigs(letters, { 'cleanup.policy': 'compact' })
    await expect.poll(warnings, poll).toContain(`${letters} is compacted`)
    expect((await run(...set)).stderr).toContain('must have cleanup.policy=delete')
    await admin.deleteTopic(letters)
    await expect.poll(warnings, poll).toContain(`${letters} does not exist`)
  })

  /** Writes dead letters as a broker would. */
  async function writeLetters(
    letters: string,
    entries: readonly { group: string; topic: string; offset: number; value?: string }[],
  ) {
    const { group, topic } = entries[0]!
    await broker.client.admin.queues.seek(group, { to: 'latest', topics: [{ topic }] })
    await using producer = broker.client.producer()
    const records = entries.map(({ value = null, ...source }) => {
      const context = Object.entries({ ...source, partition: 0 })
      const headers = context.map(([name, text]) => [`__dlq.errors.${name}`, `${text}`])
      return { topic: letters, partition: 0, value, headers: Object.fromEntries(headers) }
    })
    await producer.sendAll(records)
  }

  it("redrive sends only the group's letters, and stops at one whose record is gone", async () => {
    const { client } = broker
    const { topic, group } = await backlog(client)
    const letters = `dlq.${group}`
    await client.admin.createTopic(letters, { partitions: 2 })
    await client.admin.deleteRecords(topic, new Map([[0, 2n]]))
    await writeLetters(letters, [
      { group, topic, offset: 2 },
      { group: 'other', topic, offset: 3 },
      { group, topic, offset: 0, value: 'copy-0' },
      { group, topic, offset: 1 },
      { group, topic: letters, offset: 0, value: 'forged' },
      { group, topic, offset: 4 },
    ])
    const redrive = ['queue', 'redrive', group, '--from', letters, '--yes']
    const preview = await json(...redrive, '--skip-missing', '--dry-run')
    expect(preview).toMatchObject({ applied: false, items: [{ topic, records: 3 }] })
    const { code, stderr } = await run(...redrive)
    expect(code).toBe(1)
    expect(stderr).toContain(`offset 1 of ${topic}:0 has been deleted`)
    expect(stderr).toContain('done: sent 2 records')
    const { warnings } = await json(...redrive, '--skip-missing')
    expect(warnings).toContain('Letters skipped because their record or topic is gone: 2')
    await expect
      .poll(() => recordsOf(client, topic, 5n), poll)
      .toEqual(['key-2 job-2 trace=2', ' copy-0', 'key-4 job-4 trace=4'])
  })

  it('redrive sends a record that fits its topic only when compressed', async () => {
    const { client } = broker
    const [topic, group] = [uniqueName('jobs'), uniqueName('workers')]
    const letters = `dlq.${group}`
    for (const name of [topic, letters]) await client.admin.createTopic(name, { partitions: 1 })
    await using producer = client.producer({ compression: 'zstd' })
    await producer.send({ topic, value: 'x'.repeat(2 << 20) })
    await writeLetters(letters, [{ group, topic, offset: 0 }])
    const { items } = await json('queue', 'redrive', group, '--from', letters, '--yes')
    expect(items).toEqual([{ topic, records: 1 }])
  })

  it('concurrent redrives and a killed one commit each record once', async () => {
    const { client } = broker
    const [topic, group] = [uniqueName('jobs'), uniqueName('workers')]
    const letters = `dlq.${group}`
    for (const name of [topic, letters]) await client.admin.createTopic(name, { partitions: 1 })
    const values = Array.from({ length: 3_000 }, (_, index) => `job-${index}`)
    await using producer = client.producer()
    await producer.sendAll(values.map((value) => ({ topic, value })))
    await writeLetters(
      letters,
      values.map((_, offset) => ({ group, topic, offset })),
    )
    const redrive = ['queue', 'redrive', group, '--from', letters, '--yes']
    const killed = startNaru([...redrive, '-b', broker.bootstrap], { timeoutMs: 120_000 })
    await eventually('the redrive has begun', async () =>
      (await client.offsets(topic, 'latest')).get(0)! > 3_000n ? true : undefined,
    )
    killed.child.kill('SIGKILL')
    await killed.exited
    // One of the two may be fenced.
    await Promise.all([run(...redrive), run(...redrive)])
    await json(...redrive)
    await expect
      .poll(() => recordsOf(client, topic, 3_000n), poll)
      .toEqual(values.map((value) => ` ${value}`))
  })
})
