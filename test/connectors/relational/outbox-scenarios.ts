/** Outboxes whose messages are older than their place in the log. */
import { expect, it } from 'vitest'
import type { Harness } from './copy-harness.ts'

const router = {
  transforms: 'route',
  'transforms.route.type': 'io.debezium.transforms.outbox.EventRouter',
  'transforms.route.route.topic.replacement': `$db.out.\${routedByValue}`,
  'transforms.route.predicate': 'outbox',
  predicates: 'outbox',
  'predicates.outbox.type': 'org.apache.kafka.connect.transforms.predicates.TopicNameMatches',
  'predicates.outbox.pattern': '.*box',
}

const create = (table: string, key = 'int') => `CREATE TABLE ${table} (id ${key} PRIMARY KEY,
  aggregatetype varchar(20) DEFAULT '${table}', aggregateid text, payload text);`
const send = (table: string, ...ids: number[]) =>
  ids.map((id) => `INSERT INTO ${table} (id, payload) VALUES ('${id}', 'm${id}');`).join('')

export function outboxScenarios({ cluster, startSource, until }: Harness) {
  async function start(kind: 'MySql' | 'Postgres', setUp: string, config = {}) {
    const managed = kind === 'Postgres' && { 'publication.autocreate.mode': '' }
    const copy = await startSource(kind, setUp, { ...router, ...managed, ...config })
    const { name } = copy.source
    const received = async (table: string) =>
      (await cluster().records(`${name}.out.${table}`)).map(({ value }) =>
        Number(/"m(\d+)"/.exec(String(value))?.[1]),
      )
    return {
      ...copy,
      received,
      patch: (changes: object) => cluster().call(`PATCH /connectors/${name}/config`, changes),
      /** A message may be repeated. */
      expectMessages: (table: string, ...ids: number[]) =>
        until(async () => expect([...new Set(await received(table))]).toEqual(ids)),
      expectFailure: (text: string) =>
        until(async () => expect((await cluster().tasks(name))[0]?.trace).toContain(text)),
      expectFollowing: (table: string) =>
        until(async () => {
          const [task] = await cluster().tasks(name)
          const status = { table: `public.${table}`, state: 'FOLLOWING' }
          expect(task?.tables ?? [], task?.trace).toContainEqual(status)
        }),
    }
  }

  it.each(['Postgres', 'MySql'] as const)(
    'a %s outbox sends its rows in order, also if it is added to the filters',
    async (kind) => {
      await using relay = await start(
        kind,
        create('firstbox') +
          send('firstbox', 3, 1, 2) +
          create('addedbox') +
          send('addedbox', 2, 1),
        { 'table.include.list': '.*\\.firstbox' },
      )
      await relay.expectMessages('firstbox', 1, 2, 3)
      await relay.patch({ 'table.include.list': '.*box' })
      await relay.source.sql(send('addedbox', 3))
      await relay.expectMessages('addedbox', 1, 2, 3)
    },
  )

  it.each([
    ['Postgres', 'added'],
    ['MySql', 'added'],
    ['Postgres', 'read again'],
  ] as const)('a deleted message of a %s outbox that is %s keeps its place', async (kind, how) => {
    const isAdded = how === 'added'
    await using relay = await start(
      kind,
      create('firstbox') + create('nextbox') + send('nextbox', 1),
      {
        'table.include.list': isAdded ? '.*\\.firstbox' : '.*box',
        ...(kind === 'Postgres' && { 'publication.autocreate.mode': 'all_tables' }),
      },
    )
    const { sql, name } = relay.source
    await until(async () =>
      expect((await cluster().tasks(name))[0]?.tables?.[0]?.state).toBe('FOLLOWING'),
    )
    await cluster().call(`PUT /connectors/${name}/stop`)
    await until(async () => expect(await cluster().tasks(name)).toEqual([]))
    await sql(`${send('nextbox', 2, 3, 4, 5)} DELETE FROM nextbox WHERE id IN (2, 4)`)
    await relay.patch(isAdded ? { 'table.include.list': '.*box' } : { 'snapshot.mode': 'always' })
    await cluster().call(`PUT /connectors/${name}/resume`)
    await relay.expectMessages('nextbox', 1, 2, 3, 4, 5)
    await sql(send('nextbox', 6))
    const all = [...(isAdded ? [] : [1]), 1, 2, 3, 4, 5, 6]
    await until(async () => expect(await relay.received('nextbox')).toEqual(all))
  })

  it('an outbox whose key has no order needs a snapshot query', async () => {
    await using relay = await start('Postgres', create('textbox', 'text') + send('textbox', 2, 1))
    await relay.expectFailure('no integer key gives their order')
    expect(await relay.received('textbox')).toEqual([])
    await relay.patch({
      'snapshot.select.statement.overrides': 'public.textbox',
      'snapshot.select.statement.overrides.public.textbox':
        'SELECT * FROM textbox ORDER BY payload',
    })
    await relay.expectMessages('textbox', 1, 2)
  })

  it('an outbox whose key has no order still fails once its messages are deleted', async () => {
    await using relay = await start('Postgres', create('textbox', 'text') + send('textbox', 2, 1))
    const { sql, name } = relay.source
    await relay.expectFailure('no integer key gives their order')
    await cluster().call(`PUT /connectors/${name}/stop`)
    await until(async () => expect(await cluster().tasks(name)).toEqual([]))
    await sql(`DELETE FROM textbox; ${send('textbox', 3)}`)
    await cluster().call(`PUT /connectors/${name}/resume`)
    await relay.expectFailure('no integer key gives their order')
    expect(await relay.received('textbox')).toEqual([])
    await relay.patch({ 'snapshot.mode': 'no_data' })
    await relay.expectMessages('textbox', 3)
  })

  it('a new outbox fails the task only if it was written before it was published', async () => {
    await using relay = await start('Postgres', create('firstbox') + send('firstbox', 1), {
      'snapshot.mode': 'no_data',
    })
    const { sql, name } = relay.source
    await relay.expectFollowing('firstbox')
    await sql(
      `${create('idlebox')} CREATE TABLE plain AS SELECT 1 AS id; ALTER TABLE plain ADD PRIMARY KEY (id)`,
    )
    await relay.expectFollowing('idlebox')
    await sql(`${send('idlebox', 1)} DELETE FROM idlebox; ${create('bornbox')}
      ALTER PUBLICATION dbz_publication ADD TABLE bornbox; ${send('bornbox', 1)}`)
    await relay.expectMessages('idlebox', 1)
    await relay.expectMessages('bornbox', 1)

    await sql(`${create('latebox')} ${send('latebox', 3, 1, 2)} DELETE FROM latebox WHERE id = 1`)
    await relay.expectFailure('Outbox public.latebox was written before')
    await sql(`${send('latebox', 4)} ${send('firstbox', 2)} DELETE FROM firstbox`)
    await cluster().call(`POST /connectors/${name}/tasks/0/restart`)
    await cluster().waitForState(name, 'FAILED')
    expect(await relay.received('latebox')).toEqual([])
    await relay.patch({ 'naru.outbox.late.handling.mode': 'snapshot' })
    await relay.expectMessages('latebox', 2, 3, 4)
    await relay.expectMessages('firstbox', 2)
    await sql(create('nextbox') + send('nextbox', 2, 1))
    await relay.expectMessages('nextbox', 1, 2)

    await relay.patch({ 'naru.outbox.late.handling.mode': 'fail' })
    await sql(`${create('emptiedbox')} ${send('emptiedbox', 1)} DELETE FROM emptiedbox`)
    await relay.expectFailure('Outbox public.emptiedbox was written before')
    await relay.patch({ 'naru.outbox.late.handling.mode': 'skip' })
    await sql(send('emptiedbox', 2))
    await relay.expectMessages('emptiedbox', 2)
  })

  it('an invalid event of an outbox fails the task, which sends it after a correction', async () => {
    await using copy = await startSource(
      'Postgres',
      `CREATE TABLE outbox (id text PRIMARY KEY, aggregatetype text, aggregateid text, payload text);
    INSERT INTO outbox VALUES ('1', 'order', 'order', 'first')`,
      { transforms: 'route', 'transforms.route.type': 'io.debezium.transforms.outbox.EventRouter' },
    )
    const { source } = copy
    await cluster().waitForValues('outbox.event.order', 1)
    await source.sql("INSERT INTO outbox VALUES ('2', NULL, 'late', 'second'); DELETE FROM outbox")
    await cluster().waitForState(source.name, 'FAILED')
    await cluster().call(`PATCH /connectors/${source.name}/config`, {
      'transforms.route.route.by.field': 'aggregateid',
    })
    expect(await cluster().waitForValues('outbox.event.late', 1)).toEqual([
      expect.stringContaining('second'),
    ])
  })
}
