/** The names and configs of the topics that a source creates. */
import { expect, it } from 'vitest'
import type { Harness } from './copy-harness.ts'

export function topicScenarios({ cluster, startSource, until }: Harness) {
  async function configOf(name: string, key = 'cleanup.policy') {
    await cluster().waitForValues(name, 1)
    return (await cluster().client.admin.configs.describe({ kind: 'topic', name }, [key]))[0]?.value
  }
  const create = (table: string, key = 'PRIMARY KEY') =>
    `CREATE TABLE ${table} (id int ${key}, v text); INSERT INTO ${table} VALUES (1, '${table}');`

  it('tables with alike names get topics of their own, and keep them after a reset', async () => {
    const tables = ['주문', '결제', '"a b"', 'a_b', '"a.b"']
    await using copy = await startSource('Postgres', tables.map((it) => create(it)).join(''))
    const { source } = copy
    const contents = async (count: number) => {
      const all = await cluster().client.admin.listTopics()
      const topics = all.map(({ name }) => name).filter((it) => it.startsWith(`${source.name}.`))
      const entries = await Array.fromAsync(topics, async (topic) => {
        const values = (await cluster().records(topic)).map(
          ({ value }) => /"v":"(.*?)"[,}]/.exec(String(value))?.[1],
        )
        expect(values.length).toBeGreaterThanOrEqual(count)
        return [topic, [...new Set(values.filter(Boolean))]] as const
      })
      expect(entries.map(([, names]) => names.length)).toEqual(tables.map(() => 1))
      return Object.fromEntries(entries)
    }
    let first = {}
    await until(async () => {
      first = await contents(1)
    })
    await cluster().call(`PUT /connectors/${source.name}/stop`)
    await until(async () => {
      expect((await cluster().call(`DELETE /connectors/${source.name}/offsets`)).status).toBe(200)
    })
    await cluster().call(`PUT /connectors/${source.name}/resume`)
    await until(async () => expect(await contents(2)).toEqual(first))
    await copy.startSink({ 'topics.regex': `${source.name}\\.public\\.__.*` })
    expect(await copy.verify()).toEqual({ code: 0, 주문: 'equal: ', 결제: 'equal: ' })
  })

  it('the topic of a table is compacted while its keys are those of its rows', async () => {
    const tables = ['keyed', 'custom', 'chosen', 'rekeyed', 'shard1', 'shard2', 'old']
    const matches = 'org.apache.kafka.connect.transforms.predicates.TopicNameMatches'
    await using copy = await startSource(
      'MySql',
      `${tables.map((it) => create(it)).join('')} ${create('keyless', '')}
      CREATE TABLE emptied (id int PRIMARY KEY)`,
      {
        'message.key.columns': '$db.custom:v',
        'topic.creation.groups': 'g',
        'topic.creation.g.include': '.*chosen',
        'topic.creation.g.retention.ms': '3600000',
        transforms: 'merge,rename,key',
        'transforms.merge.type': 'RegexRouter',
        'transforms.merge.regex': '(.*shard)\\d',
        'transforms.merge.replacement': '$1',
        'transforms.rename.type': 'RegexRouter',
        'transforms.rename.regex': '(.*)old',
        'transforms.rename.replacement': '$1new',
        'transforms.key.type': 'ValueToKey',
        'transforms.key.fields': 'op',
        'transforms.key.predicate': 'p',
        predicates: 'p',
        'predicates.p.type': matches,
        'predicates.p.pattern': '.*rekeyed',
      },
    )
    const { source, topicOf } = copy
    expect(await configOf(topicOf('keyed'), 'min.compaction.lag.ms')).toBe('604800000')
    await source.sql('TRUNCATE emptied')
    for (const table of ['keyed', 'new', 'emptied'])
      expect(await configOf(topicOf(table)), table).toBe('compact')
    for (const table of ['custom', 'chosen', 'rekeyed', 'shard', 'keyless'])
      expect(await configOf(topicOf(table)), table).toBe('delete')

    const expectRow = (v: string) =>
      until(async () =>
        expect(String(await cluster().waitForValues(topicOf('keyed'), 1))).toContain(v),
      )
    await source.sql("ALTER TABLE keyed DROP PRIMARY KEY; INSERT INTO keyed VALUES (2, 'no key')")
    await expectRow('no key')
    expect(await configOf(topicOf('keyed'))).toBe('delete')
    await source.sql(
      "ALTER TABLE keyed ADD PRIMARY KEY (id); INSERT INTO keyed VALUES (3, 'a key')",
    )
    await expectRow('a key')
    expect(await configOf(topicOf('keyed'))).toBe('compact')
  })

  it('a new copy gets a reload if compaction has left only a partial update of a row', async () => {
    await using copy = await startSource(
      'Postgres',
      `CREATE TABLE t (id int PRIMARY KEY, n int, large text);
      ALTER TABLE t ALTER large SET STORAGE EXTERNAL; INSERT INTO t VALUES (1, 1, repeat('x', 5000))`,
    )
    const { source, topicOf } = copy
    const { client } = cluster()
    const topic = topicOf('t')
    await cluster().waitForValues(topic, 1)
    await source.sql('UPDATE t SET n = 2')
    await cluster().waitForValues(topic, 2)
    // Replace the topic with what compaction leaves of it after a month.
    const { key, value, headers } = (await cluster().records(topic))[1]!
    await cluster().call(`PUT /connectors/${source.name}/stop`)
    await until(async () => expect(await cluster().tasks(source.name)).toEqual([]))
    await client.admin.deleteTopic(topic)
    await client.admin.createTopic(topic, { configs: { 'cleanup.policy': 'compact' } })
    await using producer = client.producer()
    const timestamp = BigInt(Date.now() - 30 * 86_400_000)
    await producer.send({ topic, key, value, headers: [...headers], timestamp })
    await cluster().call(`PUT /connectors/${source.name}/resume`)
    await copy.startSink()
    await copy.expectEqual('t')
  })
}
