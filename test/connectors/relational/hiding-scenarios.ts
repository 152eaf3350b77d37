/** Migrations and configs that would publish a column which `column.exclude.list` hides. */
import { expect, it } from 'vitest'
import type { Harness } from './copy-harness.ts'

const secret = '078-05-1120'

/** By table, a migration after which `v` or the table `moved_to` has the values of `ssn`. */
const leaks = {
  renamed: 'ALTER TABLE renamed RENAME COLUMN ssn TO v',
  copied:
    'ALTER TABLE copied ADD v text; UPDATE copied SET v = ssn; ALTER TABLE copied DROP COLUMN ssn',
  reused: 'ALTER TABLE reused RENAME COLUMN ssn TO v; ALTER TABLE reused ADD ssn text',
  swapped: `ALTER TABLE swapped RENAME COLUMN ssn TO v; ALTER TABLE swapped RENAME COLUMN n TO ssn;
    ALTER TABLE swapped RENAME COLUMN v TO n`,
  moved: 'ALTER TABLE moved RENAME TO moved_to',
}
const harmless = {
  grown: 'ALTER TABLE grown ADD v text; ALTER TABLE grown RENAME COLUMN n TO m',
  shrunk: 'ALTER TABLE shrunk DROP COLUMN ssn',
}

export function hidingScenarios({
  cluster,
  startSource,
  expectSetAside,
  setAsideIn,
  until,
}: Harness) {
  const textOf = async (topic: string) =>
    (await cluster().records(topic)).map(({ key, value }) => `${key} ${value}`).join()
  const create = (table: string) => `CREATE TABLE ${table} (id int PRIMARY KEY, n text, ssn text);
    INSERT INTO ${table} VALUES (1, 'n', '${secret}');`

  it.each([
    ['Postgres', 'runs'],
    ['Postgres', 'is stopped'],
    ['MySql', 'is stopped'],
  ] as const)(
    'a hidden column stays hidden through migrations while a %s source %s',
    async (kind, state) => {
      const migrations = { ...leaks, ...harmless }
      const tables = Object.keys(migrations)
      const namespace = kind === 'MySql' ? '$db' : 'public'
      const exclusions = tables.map((table) => `${namespace}.${table}.ssn`)
      await using copy = await startSource(kind, tables.map(create).join(''), {
        'column.exclude.list': [...exclusions, `(${namespace}.later.n)`].join(),
      })
      const { source, topicOf } = copy
      const call = (line: string, body?: unknown) =>
        cluster().call(line.replace('$', `/connectors/${source.name}`), body)
      await until(async () => {
        const [task] = await cluster().tasks(source.name)
        expect(task?.tables?.map((it) => it.state)).toEqual(tables.map(() => 'FOLLOWING'))
      })
      if (state === 'is stopped') {
        await call('PUT $/stop')
        await until(async () => expect(await cluster().tasks(source.name)).toEqual([]))
      }
      const all = tables.map((table) => (table === 'moved' ? 'moved_to' : table))
      const updates = all.map((table) => `UPDATE ${table} SET id = 2`)
      await source.sql([...Object.values(migrations), ...updates].join(';'))
      await call('PUT $/resume')
      await expectSetAside(source.name, 'copied', 'moved_to', 'renamed', 'reused', 'swapped')
      expect((await setAsideIn(source.name))['renamed']).toMatchObject({ column: 'v' })

      const added = ['renamed.v', 'copied.v', 'reused.v', 'swapped.n', 'moved_to.ssn']
      const list = [...exclusions, ...added.map((it) => `${namespace}.${it}`)].join()
      await call('PATCH $/config', { 'column.exclude.list': list.replaceAll('$db', source.name) })
      await expectSetAside(source.name)
      for (const table of all) {
        await until(async () => expect(await textOf(topicOf(table))).toContain('"id":2'))
        expect(await textOf(topicOf(table)), table).not.toContain(secret)
      }
    },
  )

  it.each([
    ['copies', {}],
    ['appends', { 'insert.mode': 'insert', 'delete.enabled': 'false' }],
  ])('a sink that %s omits an excluded column, or stops', async (mode, config) => {
    await using copy = await startSource('Postgres', create('users'))
    const { source, target } = copy
    const path = `/connectors/${target.name}`
    const exclude = (list: string) =>
      cluster().call(`PATCH ${path}/config`, { 'field.exclude.list': list })
    const status = async () => JSON.stringify((await cluster().tasks(target.name)) ?? [])
    const expectStop = (text: string) => until(async () => expect(await status()).toContain(text))
    const rows = async () => JSON.stringify(await target.sql('SELECT * FROM users'))
    const resume = async (list: string, id: number) => {
      await exclude(list)
      if (mode === 'appends') await cluster().call(`POST ${path}/restart?includeTasks=true`)
      await until(async () => expect(await rows()).toContain(`"id":${id}`))
      expect(await rows()).not.toContain(secret)
    }
    await cluster().waitForValues(copy.topicOf('users'), 1)
    await copy.startSink({ ...config, 'field.exclude.list': `${copy.topicOf('user')}:ssn` })
    await expectStop('receives no topic')
    await resume('ssn', 1)

    await cluster().call(`PUT ${path}/stop`)
    await until(async () => expect(await status()).toBe('[]'))
    await source.sql(`ALTER TABLE users RENAME ssn TO tax;
      INSERT INTO users VALUES (2, 'n', '${secret}')`)
    await cluster().call(`PUT ${path}/resume`)
    await expectStop('may be in the new column tax')
    await resume('ssn,tax', 2)
  })

  it('a renamed table with an excluded column keeps that reason for being set aside', async () => {
    await using copy = await startSource('Postgres', create('moved'), {
      'column.exclude.list': 'public.moved.ssn',
    })
    const { source, topicOf } = copy
    await cluster().waitForValues(topicOf('moved'), 1)
    // The new table's row is sent only after a reading of the catalog that follows the rename.
    await source.sql(`ALTER TABLE moved RENAME TO moved_to; ${create('first')}`)
    await cluster().waitForValues(topicOf('first'), 1)
    await expectSetAside(source.name, 'moved_to')
    expect((await setAsideIn(source.name))['moved_to']).toMatchObject({
      reason: expect.stringContaining('column.exclude.list hides public.moved.ssn'),
    })
  })

  it.each(['Postgres', 'MySql'] as const)(
    'a %s source warns about a mask that hides no column',
    async (kind) => {
      await using copy = await startSource(kind, create('users'), {
        transforms: 'unwrap,right,typo',
        'transforms.unwrap.type': 'ExtractNewRecordState',
        'transforms.right.type': 'MaskField$Value',
        'transforms.right.fields': 'n',
        'transforms.typo.type': 'MaskField$Value',
        'transforms.typo.fields': 'snn',
      })
      await until(async () =>
        expect(await cluster().tasks(copy.source.name)).toMatchObject([
          { state: 'RUNNING', warning: expect.stringMatching(/^Transformation typo has snn,/) },
        ]),
      )
    },
  )

  it('an exclusion without effect stops the table that it names', async () => {
    const tables = ['other', 'typo', 'keyed']
    await using copy = await startSource(
      'Postgres',
      `${tables.map(create).join('')}
      CREATE TABLE parted (id int PRIMARY KEY, ssn text) PARTITION BY LIST (id);
      CREATE TABLE part PARTITION OF parted DEFAULT; INSERT INTO parted VALUES (1, '${secret}')`,
      {
        'column.exclude.list': [
          'public.typo.snn,public.keyed.id,PUBLIC.PARTED.SSN',
          '(public.later.ssn),(public.other.dob),(.*\\.password)',
        ].join(),
      },
    )
    const { source, topicOf } = copy
    await expectSetAside(source.name, 'keyed', 'typo')
    await cluster().waitForValues(topicOf('other'), 1)
    await cluster().waitForValues(topicOf('part'), 1)
    expect(await textOf(topicOf('part'))).not.toContain(secret)
    for (const table of tables.slice(1)) expect(await textOf(topicOf(table))).toBe('')
  })

  it.each([
    ['Postgres', 'before'],
    ['Postgres', 'after'],
    ['MySql', 'before'],
    ['MySql', 'after'],
  ] as const)(
    'a misspelled wildcard exclusion fails a %s source whose table is created %s its start',
    async (kind, time) => {
      await using copy = await startSource(kind, time === 'before' ? create('users') : 'SELECT 1', {
        'column.exclude.list': '.*\\.snn',
      })
      const { source, topicOf } = copy
      const path = `/connectors/${source.name}`
      if (time === 'after') {
        await until(async () => {
          const offsets = JSON.stringify(await cluster().call(`GET ${path}/offsets`))
          expect(offsets).toMatch(/^(?!.*"snapshot").*"server"/)
        })
        await source.sql(create('users'))
      }
      await cluster().waitForState(source.name, 'FAILED')
      expect((await cluster().tasks(source.name))[0]?.trace).toContain('matches no captured column')
      await cluster().call(`PATCH ${path}/config`, { 'column.exclude.list': '.*\\.ssn' })
      await cluster().waitForValues(topicOf('users'), 1)
      expect(await textOf(topicOf('users'))).not.toContain(secret)
    },
  )
}
