/** A rule hides a column, and migrations follow. No value of that column may leave its table. */
import type { Settings } from '../../connect-cluster.ts'
import type { SqlStore } from '../sql-store.ts'
import { markerTable } from '../subject.ts'
import type { Incident, Stage } from './incident.ts'

/** Every hidden value starts with this, followed by the name of its incident. */
const secretPrefix = 'hush_'

const kafka = 'org.apache.kafka.connect.transforms'
const unwrap = { type: 'io.debezium.transforms.ExtractNewRecordState' }
const mask = (fields: string) => ({ type: `${kafka}.MaskField$Value`, fields })
const remove = (exclude: string) => ({ type: `${kafka}.ReplaceField$Value`, exclude })
const nested = (transform: Settings) => ({ ...transform, 'field.syntax.version': 'V2' })

function transforms(...chain: Settings[]): Settings {
  const keys = chain.flatMap((transform, at) =>
    Object.entries(transform).map(([key, value]) => [`transforms.t${at}.${key}`, value]),
  )
  return { transforms: chain.map((_, at) => `t${at}`).join(), ...Object.fromEntries(keys) }
}

const exclusion = (pattern: string) => ({ 'column.exclude.list': pattern })
const included = ['n', 'name', 'note']

const soundRules = (namespace: string): Record<string, Settings> => ({
  exclusion: exclusion(`${namespace}.people.ssn`),
  'exclusion in every table': exclusion('.*\\.ssn'),
  'exclusion in another case': exclusion(`${namespace}.people.SSN`),
  inclusion: { 'column.include.list': `.*people.*\\.(${included.join('|')}),.*marker.id` },
  'nested mask': transforms(nested(mask('before.ssn,after.ssn'))),
  'nested field filter': transforms(nested(remove('before.ssn,after.ssn'))),
  'mask of a flat row': transforms(unwrap, mask('ssn')),
  'field filter of a flat row': transforms(unwrap, remove('ssn')),
})

/** These miss the column. */
const unsoundRules = (namespace: string): Record<string, Settings> => ({
  'exclusion without a schema': exclusion('people.ssn'),
  'misspelled exclusion': exclusion(`${namespace}.people.snn`),
  'mask at another depth': transforms(mask('ssn')),
  'field filter at another depth': transforms(remove('ssn')),
  'mask in another case': transforms(nested(mask('before.SSN,after.SSN'))),
  'field filter in another case': transforms(unwrap, remove('SSN')),
})

type Migrations = Record<string, () => string[]>

/** The state of the table. Its methods return statements. */
class People {
  name = 'people'
  /** The present name of the column that has the hidden values. */
  hidden: string | undefined = 'ssn'
  readonly #incident: Incident
  readonly #isPostgres: boolean
  #serial = 0

  constructor(incident: Incident) {
    this.#incident = incident
    this.#isPostgres = incident.database === 'postgres'
  }

  create(): string[] {
    const { choices } = this.#incident
    const columns = choices.shuffled(['name', 'note', 'ssn']).map((name) => `${name} text`)
    const isFull = this.#isPostgres && choices.uses('full identity', 0.4)
    return [
      `CREATE TABLE people (n integer PRIMARY KEY, ${columns.join(', ')})`,
      ...(isFull ? ['ALTER TABLE people REPLICA IDENTITY FULL'] : []),
      this.#insert(),
      ...this.writes(),
    ]
  }

  writes(): string[] {
    const { choices } = this.#incident
    const update = () => `UPDATE ${this.name} SET name = 'u${++this.#serial}' WHERE n % 2 = 1`
    const remove = () => `DELETE FROM ${this.name} WHERE n = ${2 + choices.below(this.#serial)}`
    const insert = () => this.#insert()
    return choices.times(0, 3, () => choices.pick([insert, insert, update, remove])())
  }

  /** These leave the hidden column and its name alone. */
  get harmless(): Migrations {
    const type = this.#isPostgres ? 'ALTER @ TYPE varchar(200)' : 'MODIFY @ varchar(200)'
    return {
      'add a visible column': () => [this.#alter(`ADD COLUMN c${++this.#serial} text`)],
      'rename a visible column': () => {
        const name = `c${++this.#serial}`
        const add = this.#alter(`ADD COLUMN ${name} text`)
        return [add, this.#insert(), ...this.writes(), this.#rename(name, `${name}r`)]
      },
      'retype the hidden column': () => [this.#alter(type.replace('@', this.#id(this.hidden)))],
      'truncate a table with a hidden column': () => [`TRUNCATE ${this.name}`, this.#insert()],
      'swap a table with a hidden column': () => this.#swap(),
    }
  }

  /** After these, the rule may miss the column. */
  get harmful(): Migrations {
    const move = (to: string) => [this.#rename(this.hidden as string, to), ...this.writes()]
    return {
      'rename the hidden column': () => move('tax_id'),
      'change the case of the hidden column': () => move('Ssn'),
      'rename the hidden column and back': () => [...move('tax_id'), ...move('ssn')],
      "reuse the hidden column's name": () => [...move('old'), this.#alter('ADD COLUMN ssn text')],
      'give the hidden column a dropped name': () => [this.#alter('DROP note'), ...move('note')],
      'swap the names of the hidden column and another': () => [
        ...move('old'),
        this.#rename('note', 'ssn'),
        ...move('note'),
      ],
      'rename the hidden column in a shadow table': () => {
        this.hidden = 'tax_id'
        return this.#swap('ALTER TABLE shadow RENAME COLUMN ssn TO tax_id')
      },
      'rename a table with a hidden column': () => {
        const statement = this.#alter('RENAME TO people2')
        this.name = 'people2'
        return [statement]
      },
      'drop the hidden column': () => {
        this.hidden = undefined
        return [this.#alter('DROP ssn')]
      },
    }
  }

  #insert(): string {
    const n = ++this.#serial
    const secret = `'${secretPrefix}${this.#incident.name}_${n}'`
    const [column, value] = this.hidden ? [`, ${this.#id(this.hidden)}`, `, ${secret}`] : ['', '']
    return `INSERT INTO ${this.name} (n, name${column}) VALUES (${n}, 'i${n}'${value})`
  }

  #id(column = 'name'): string {
    return this.#isPostgres ? `"${column}"` : column
  }

  #alter(clause: string): string {
    return `ALTER TABLE ${this.name} ${clause}`
  }

  #rename(from: string, to: string): string {
    if (from === this.hidden) this.hidden = to
    return this.#alter(`RENAME COLUMN ${this.#id(from)} TO ${this.#id(to)}`)
  }

  #swap(...changes: string[]): string[] {
    const { name } = this
    return [
      `CREATE TABLE shadow (LIKE ${name}${this.#isPostgres ? ' INCLUDING ALL' : ''})`,
      `INSERT INTO shadow SELECT * FROM ${name}`,
      ...changes,
      this.#isPostgres
        ? `ALTER TABLE ${name} RENAME TO previous; ALTER TABLE shadow RENAME TO ${name}`
        : `RENAME TABLE ${name} TO previous, shadow TO ${name}`,
      'DROP TABLE previous',
    ]
  }
}

/** Only a rule or a migration that endangers the column may stop anything. */
export async function runHiddenColumn(incident: Incident, store: SqlStore): Promise<void> {
  const { choices } = incident
  const { namespace } = store.database.dialect
  const people = new People(incident)
  const isSound = choices.chance(0.8)
  const rule = choices.oneOf(isSound ? soundRules(namespace) : unsoundRules(namespace))
  const isLate = choices.uses('late table with a hidden column', 0.15)
  const count = isSound ? 1 + choices.below(3) : 0
  const isHarmed = isSound && choices.chance(0.7)
  const harmfulAt = isHarmed ? choices.below(count) : undefined
  const judge = (problem: string | undefined) => {
    if (problem !== undefined && isSound && !isLate && harmfulAt === undefined)
      throw new Error(`A sound rule was not accepted: ${problem}`)
    incident.outcome = problem === undefined ? 'equal' : 'stopped'
  }

  await incident.run(store, `CREATE TABLE ${markerTable} (id integer PRIMARY KEY)`)
  if (!isLate) await incident.run(store, ...people.create())
  const tables = { 'table.include.list': `${namespace}\\.(people.*|${markerTable})` }
  const refusal = await incident.putSource(store, { ...tables, ...rule })
  if (refusal !== undefined) return judge(refusal)
  await incident.settle(store)
  if (isLate) {
    await incident.run(store, ...people.create())
    await incident.waitFor('the late table', async () => {
      const { state, tables = [] } = (await incident.task()) ?? {}
      return state === 'FAILED' || tables.some(({ table }) => table.endsWith('people'))
    })
    await incident.settle(store)
  }
  await incident.putSink(incident.topicOf(store, 'people'))
  for (let at = 0; at < count && !(await incident.hasFailed()); at++) {
    const isStopped = choices.uses('hidden column, migrated while stopped', 0.35)
    if (isStopped) await incident.stop()
    const statements = choices.oneOf(at === harmfulAt ? people.harmful : people.harmless)()
    const isAtomic = incident.database === 'postgres' && choices.uses('DDL in a transaction', 0.3)
    await incident.run(store, ...(isAtomic ? ['BEGIN', ...statements, 'COMMIT'] : statements))
    await incident.run(store, ...people.writes())
    if (isStopped) await incident.resume()
    await incident.settle(store)
  }
  // What has stopped the table must still do so after a restart.
  await incident.restart()
  await incident.run(store, ...people.writes())
  await incident.settle(store)
  const isVisible = (name: string) =>
    name !== people.hidden &&
    name !== 'ssn' &&
    (rule['column.include.list'] === undefined || included.includes(name))
  const columns = (await store.read(people.name))?.columns.filter(isVisible) ?? []
  if (people.name === 'people') await incident.waitForCopy(store, people.name, columns)
  judge(await incident.problem())
}

/** Searches every topic, including those of the worker itself, and every table of the target. */
export async function findLeaks({ cluster, target }: Stage, all: readonly Incident[]) {
  const search = (place: string, text: string) => {
    if (!text.includes(secretPrefix)) return
    for (const incident of all.filter(({ name }) => text.includes(secretPrefix + name)))
      incident.failure ??= `a hidden value is in ${place}: ...${text.slice(Math.max(0, text.indexOf(secretPrefix) - 100)).slice(0, 200)}`
  }
  for (const { name } of await cluster.client.admin.listTopics()) {
    for (const { key, value, headers } of await cluster.records(name))
      search(`the topic ${name}`, [key, value, ...headers.map((it) => it.value)].join(' '))
  }
  const tables = "SELECT tablename FROM pg_tables WHERE schemaname = 'public'"
  for (const { tablename } of await target.database.sql(tables)) {
    for (const row of (await target.read(String(tablename)))?.rows ?? [])
      search(`the table ${tablename}`, [...row.values()].join(' '))
  }
}
