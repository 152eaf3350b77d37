/** Runs generated tables on PostgreSQL or MySQL. */
import type { SourceConnector } from '@naru/connect-api'
import type { DataSchema } from '@naru/data'
import type { Settings } from '../connect-cluster.ts'
import { eventOf } from '../relational/test-database.ts'
import { plant } from './planting.ts'
import { damageOf, isIncomplete, printerOf, rowDifference, shapeDifference } from './sql-oracle.ts'
import { sqlScenario } from './sql-scenario.ts'
import { scratchPattern } from './sql-scratch.ts'
import { SqlStore } from './sql-store.ts'
import { type Dialect, idsOf, SqlTable } from './sql-table.ts'
import type { Store, StoredTable } from './store.ts'
import { type Case, type Choices, markerTable, type Sink, type Subject } from './subject.ts'
import { UntouchedRows } from './untouched-rows.ts'

export interface SqlSource {
  readonly dialect: Dialect
  readonly config: Settings
  /** The statement after which a longer wait for a lock is an error. */
  limitLockWaits(seconds: number): string
  /** A statement that locks a table as a write does, and changes no row. */
  lockForWriting(table: string): string
  snapshotConfig(database: string): Settings
  /** The default of `SqlType.render`. */
  render(column: string): string
  rewrite(table: string, columns: string): string
}

/** After these, a copy may be empty until the source has sent its rows again. */
const clearing =
  /truncate|swap for|online schema|drop and create|(primary|rename|widen) key|\w partition|deferr/

/** Only a connector can hold a lock that the application waits for. */
const maxLockWaitSeconds = 10

/** Takes ownership of the stores. */
export async function sqlSubject(
  options: SqlSource,
  source: SqlStore,
  stores: readonly Store[],
): Promise<Subject> {
  const { name, database } = source
  const { namespace, sourceConfig, connectors } = database.dialect
  await database.sql(`CREATE TABLE ${markerTable} (id integer PRIMARY KEY)`)
  await database.sql('CREATE TABLE uncaptured (id integer PRIMARY KEY)')
  await database.sql(options.limitLockWaits(maxLockWaitSeconds))
  let markers = 0
  const sinkOf = (store: Store, prefix: string, more?: Settings): Sink => ({
    name: prefix === 'keyed' ? store.name : prefix,
    target: store.name,
    isVerified: prefix === 'keyed',
    config: (ids) => ({
      ...store.sinkConfig(ids),
      ...more,
      'topics.regex': `${name}\\..*(${prefix}_(${ids.join('|')}).*${prefix === 'keyed' ? `|${scratchPattern}` : ''})`,
    }),
  })
  const appending = { 'pk.mode': 'kafka', 'delete.enabled': 'false' }
  return {
    name,
    sources: [
      {
        connector: connectors.find(({ type }) => type === 'source') as SourceConnector,
        config: (ids) => ({
          ...sourceConfig,
          ...options.config,
          'topic.prefix': name,
          'table.include.list': `${namespace}\\.((keyed|plain)_(${ids.join('|')}).*|${scratchPattern}|${markerTable})`,
        }),
        isRelational: true,
        snapshotConfig: options.snapshotConfig(database.name),
        markerTopic: `${name}.${namespace}.${markerTable}`,
      },
    ],
    sinks: stores.flatMap((store) => [
      sinkOf(store, 'keyed'),
      ...(store.name === name ? [sinkOf(store, 'plain', appending)] : []),
    ]),
    generate: (choices) => sqlCase(options, source, stores, choices),
    mark: async () => void (await database.sql(`INSERT INTO ${markerTable} VALUES (${++markers})`)),
    async checkNeighbors() {
      for (const store of stores) await store.checkNeighbors?.()
    },
    beginTransaction: () => source.hold('INSERT INTO uncaptured VALUES (1)'),
    async endTransactions() {
      for (const store of [source, ...stores]) if (store instanceof SqlStore) await store.release()
    },
    rowOf(record) {
      const after = eventOf(record)?.after
      return after
        ? [after, record.key.value, record.key.schema, columnsOf(record.value.schema)]
        : undefined
    },
    async [Symbol.asyncDispose]() {
      for (const store of [source, ...stores]) await store[Symbol.asyncDispose]()
    },
  }
}

/** A column loses its default at its first null, so that depends on the order of the rows. */
function columnsOf(envelope: DataSchema | null): unknown {
  const fieldsOf = (schema?: DataSchema | null) => (schema?.type === 'struct' ? schema.fields : [])
  const row = fieldsOf(envelope).find(({ name }) => name === 'after')?.schema
  return fieldsOf(row).map(({ name, schema: { default: _, parameters = {}, ...type } }) => {
    const { 'naru.initial.value': _initial, ...others } = parameters
    return [name, type, others]
  })
}

function lockingOf(
  options: SqlSource,
  table: SqlTable,
  source: SqlStore,
  storeOf: (sink: string) => Store,
): Pick<Case, 'lockCopy' | 'lockTable' | 'printCopy'> {
  const { choices } = table
  return {
    async lockCopy(sink) {
      const store = storeOf(sink)
      if (!(store instanceof SqlStore) || !choices.uses('long transaction on a copy', 0.5))
        return false
      const clause = choices.chance(0.3) ? 'FOR UPDATE' : ''
      if ((await store.read(choices.id)) === undefined) return false
      await store.hold(`SELECT 1 FROM ${choices.id} ${clause}`)
      return true
    },
    async lockTable() {
      if (!choices.uses('long transaction on the table', 0.4)) return false
      if ((await source.read(table.name)) === undefined) return false
      await source.hold(options.lockForWriting(table.id))
      return true
    },
    printCopy: (sink) =>
      storeOf(sink)
        .read(choices.id)
        .then((copy) => {
          const rows = copy?.rows.map((row) => JSON.stringify([...row].sort()))
          return JSON.stringify([copy?.columns.toSorted(), rows?.sort()])
        }, String),
  }
}

function sqlCase(
  options: SqlSource,
  source: SqlStore,
  stores: readonly Store[],
  choices: Choices,
): Case {
  const { id, seed, features } = choices
  const table = new SqlTable(options.dialect, choices)
  const { phases, pastColumns } = sqlScenario(table)
  const isKeyed = table.keyKind !== 'none'
  const alike = stores.find(({ name }) => name === source.name) as SqlStore | undefined
  const storeOf = (sink: string) => (stores.find(({ name }) => name === sink) ?? alike) as Store
  const names = table.copied.map(({ name }) => name)
  const key = table.key.map(({ name }) => name)
  const hasLaterKey = [...features].some((it) => /(primary|rename|widen) key/.test(it))
  const run = (statement: string) =>
    source.database.sql(statement).catch((cause) => {
      throw new Error(`A statement of seed ${seed} failed: ${statement.slice(0, 500)}: ${cause}`)
    })

  /** In its own kind of database, the server renders both sides, and so compares every type. */
  async function read(store: Store) {
    if (store !== alike) return [await source.read(table.name), await store.read(id)] as const
    const renderer = (isCopy: boolean) => (name: string) => {
      const column = table.copied.find((each) => each.name === name)
      const { render = options.render, renderCopy = render } = column?.type ?? {}
      return column && (isCopy ? renderCopy : render)(column.id)
    }
    const original = await source.read(table.name, renderer(false))
    // No event has the types of an empty table, so its copy may have earlier ones.
    const copy = await alike.read(id, original?.rows.length ? renderer(true) : undefined)
    return [original, copy] as const
  }

  /** Runs the scenario again, and reads the table after each statement. */
  async function replay() {
    const states: (StoredTable | undefined)[] = []
    let reached: number | undefined
    await run(`DROP TABLE ${table.id}`)
    for (const [phase, steps] of phases.entries()) {
      if (phase === 2 && ![...features].some((it) => clearing.test(it))) reached = states.length - 1
      for (const statement of steps.flat()) {
        const type = /^CREATE TYPE (enum_\w+)/.exec(statement)?.[1]
        if (type !== undefined) await run(`DROP TYPE ${type}`)
        await run(statement)
        states.push(await source.read(table.name))
      }
    }
    return { states, reached, columns: pastColumns }
  }
  let untouched: UntouchedRows | undefined
  let past: ReturnType<typeof replay> | undefined

  const targets = table.isNative ? (alike ? [alike] : []) : stores
  return {
    id,
    seed,
    features,
    predictedRejection: table.predictedRejection,
    script: phases
      .map((steps) => steps.flat().map((text) => `${text.replaceAll('\n', '\\n')};`))
      .map((statements) => statements.join('\n'))
      .join('\n-- next phase\n'),
    sinks: targets.map(({ name }) => (isKeyed ? name : 'plain')),
    phases: phases.map((steps, phase) =>
      steps.map((step, at) => async () => {
        if (phase + at === 0 && table.createCopy) await alike?.database.sql(table.createCopy)
        for (const statement of step)
          await (untouched?.follow(statement, () => run(statement)) ?? run(statement))
      }),
    ),
    async watch() {
      const readSource = () => source.read(table.name)
      const rows = new UntouchedRows(await readSource(), readSource)
      untouched = rows
      return {
        async sample(sink) {
          if (rows.isEmpty) return
          // The sink can drop a column between the two queries of a read.
          await storeOf(sink)
            .read(id)
            .then(
              (copy) => rows.observe(sink, copy),
              () => {},
            )
        },
        findLoss: (sink) => rows.findLoss(sink),
      }
    },
    ...(isKeyed && lockingOf(options, table, source, storeOf)),
    countRows: async () => (await source.database.sql(`SELECT n FROM ${table.id}`)).length,
    async compare(sink, { isExactlyOnce }) {
      const store = storeOf(sink)
      const [original, copy] = await read(store)
      const print = printerOf(store === alike ? [] : table.copied)
      let rows = copy?.rows ?? []
      // Without a key, a sink cannot recognize a row that the source has repeated.
      if (!isKeyed && !isExactlyOnce)
        rows = [
          ...new Map(rows.map((row) => [names.map((it) => print(it, row)).join(), row])).values(),
        ]
      // Iceberg cannot make an optional column an identifier field, so a later key may have none.
      const hasNoKey = store.name === 'iceberg' && copy?.key.length === 0 && hasLaterKey
      // No event has the columns of an empty table.
      const hasShape = isKeyed && copy !== undefined && original?.rows.length !== 0
      return (
        (hasShape ? shapeDifference(names, hasNoKey ? [] : key, copy) : undefined) ??
        rowDifference(names, print, original?.rows ?? [], rows)
      )
    },
    async isIncomplete(sink) {
      const [original, copy] = await read(storeOf(sink))
      return isIncomplete(original, copy)
    },
    async findDamage(sink, wasComplete) {
      past ??= replay()
      const { reached, ...rest } = await past
      const copy = await storeOf(sink).read(id)
      const rows = copy?.rows.map(
        (row) => new Map([...row].filter(([it]) => !/^__connect_/.test(it))),
      )
      return damageOf(
        { ...rest, reached: wasComplete ? reached : undefined },
        copy && { ...copy, rows: rows ?? [] },
      )
    },
    plant: (sink) => plant(storeOf(sink), id, table.copied, key, choices),
    rewrite: async () => void (await run(options.rewrite(table.id, idsOf(table.writable)))),
  }
}
