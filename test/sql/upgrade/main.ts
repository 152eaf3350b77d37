/**
 * `node test/sql/upgrade/main.ts CHECKOUT` records the scenarios for `upgrade.test.ts`. CHECKOUT
 * has the baseline commit (`test/upgrades/installed-commit.ts`) or commit 3ba5e85d3, and its
 * installed dependencies.
 */
import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { TaskOffset } from '../../../packages/sdk/streams/src/processor/ports.ts'
import type { SimulatedTask } from '../../../packages/sdk/streams/src/testing/simulated-task.ts'
import type {
  SimulatedTopics,
  Transaction,
} from '../../../packages/sdk/streams/src/testing/simulated-topics.ts'
import { type Recording, simulate, type Version, writeRecordings } from './recording.ts'
import {
  applications,
  declarations,
  generateInput,
  keptScripts,
  movedScripts,
  partitions,
  scripts,
} from './scenarios.ts'

const [checkout] = process.argv.slice(2)
assert(checkout, 'usage: node test/sql/upgrade/main.ts CHECKOUT')
const load = (path: string) => import(pathToFileURL(resolve(checkout, 'packages', path)).href)
const version: Version = {
  sql: await load('apps/sql/src/index.ts'),
  streams: await load('sdk/streams/src/index.ts'),
  ...(await load('sdk/streams/src/testing/task-simulator.ts')),
}
const { queryKeys } = await load('apps/sql/src/server/config.ts')
const { currentStateVersion } = await load('apps/sql/src/catalog/catalog.ts')
const release = currentStateVersion === 4 ? 'version-4' : 'baseline'
const input = generateInput()

/** The simulator does not expose its topics and offsets. */
const observed = {
  topics: undefined as unknown as SimulatedTopics,
  names: new Set<string>(),
  offsets: new Map<SimulatedTask, TaskOffset[]>(),
  transactions: new Set<Transaction>(),
  afterCommit() {},
}
const topicsPrototype = (await load('sdk/streams/src/testing/simulated-topics.ts')).SimulatedTopics
  .prototype as SimulatedTopics
const { append } = topicsPrototype
topicsPrototype.append = function (record, transaction) {
  observed.topics = this
  observed.names.add(record.topic)
  if (transaction) observed.transactions.add(transaction)
  append.call(this, record, transaction)
}
const taskPrototype = (await load('sdk/streams/src/testing/simulated-task.ts')).SimulatedTask
  .prototype as SimulatedTask
const { commit: commitTask } = taskPrototype
taskPrototype.commit = async function () {
  const { task } = this
  task.flush = async () => {
    const offsets = await Object.getPrototypeOf(task).flush.call(task)
    observed.offsets.set(this, offsets)
    return offsets
  }
  const hasCommitted = await commitTask.call(this)
  observed.afterCommit()
  return hasCommitted
}

async function commandsOf(script: string): Promise<string[]> {
  const { sql } = version
  const defaults = Object.entries<{ default: unknown }>(queryKeys)
  const environment = {
    functions: sql.builtInFunctions,
    properties: {
      ...Object.fromEntries(defaults.map(([name, key]) => [name, key.default])),
      'ksql.persistence.default.format.key': 'JSON',
      'ksql.persistence.default.format.value': 'JSON',
    },
    now: () => 0,
    describeTopic: async () => ({ partitions, replicas: 1 }),
  }
  const commands: string[] = []
  let catalog = sql.emptyCatalog
  for (const statement of sql.parseScript(declarations + script)) {
    if (statement.kind === 'set')
      Object.assign(environment.properties, { [statement.name]: statement.value })
    if (!sql.changesCatalog(statement)) continue
    const { command } = await sql.planStatement(statement, catalog, environment)
    commands.push(JSON.stringify(command))
    catalog = sql.applyCommand(catalog, command!)
  }
  return commands
}

/** The committed contents of the cluster, with compacted changelogs and purged repartitions. */
function snapshot() {
  // An open transaction would hide the committed records behind it.
  const open = [...observed.transactions].filter(({ state }) => state === 'open')
  for (const transaction of open) transaction.state = 'aborted'
  const offsets = [...observed.offsets].flatMap(([{ options }, committed]) =>
    committed.map((at) => ({ ...at, applicationId: options.subtopology.applicationId })),
  )
  const logs = [...observed.names].flatMap((topic) =>
    Array.from({ length: partitions }, (_, partition) => {
      const read = offsets.find((at) => at.topic === topic && at.partition === partition)?.offset
      const from = topic.endsWith('-repartition') ? (read ?? 0n) : 0n
      const { records, nextOffset } = observed.topics.fetch(topic, partition, from)
      const latest = new Map(records.map((record) => [record.key?.toString('hex'), record]))
      const isKept = ({ key, offset }: (typeof records)[number]) =>
        !topic.endsWith('-changelog') || latest.get(key?.toString('hex'))?.offset === offset
      const unread = topic.length === 1 && read !== undefined ? nextOffset - read : 0n
      return { topic, partition, records: records.filter(isKept), endOffset: nextOffset, unread }
    }),
  )
  for (const transaction of open) transaction.state = 'open'
  const repartitions = logs.filter(({ topic }) => topic.endsWith('-repartition'))
  const backlog = repartitions
    .flatMap(({ records }) => records)
    .filter(({ headers }) => headers.some(({ key }) => key === 'naru.src'))
  const unread = logs.reduce((sum, log) => sum + Number(log.unread), 0)
  const isMidStream = unread > 0 && unread < 16 && (repartitions.length === 0 || backlog.length > 3)
  return { state: { logs, offsets }, isMidStream }
}

async function resultOf(title: string, commands: string[], seed: number): Promise<string[]> {
  const { simulator, finish } = simulate(version, { title, commands }, { seed })
  simulator.produce(input.flat())
  return await finish()
}

async function record(title: string, commands: string[]): Promise<Recording> {
  const expected = await resultOf(title, commands, 0)
  assert(expected.length > 1, `${title} has ${expected.length} rows`)
  for (const seed of [1, 2, 3]) assert.deepEqual(await resultOf(title, commands, seed), expected)
  for (let seed = 1; seed <= 200; seed++) {
    observed.names.clear()
    observed.transactions.clear()
    observed.offsets.clear()
    const options = { seed, idleWatermarkLagMs: undefined }
    const { simulator, stores } = simulate(version, { title, commands }, options)
    let state: ReturnType<typeof snapshot>['state'] | undefined
    simulator.produce(input[0]!)
    await simulator.run()
    simulator.produce(input[1]!)
    observed.afterCommit = () => {
      const current = state ? undefined : snapshot()
      if (current?.isMidStream) state = current.state
    }
    await simulator.advanceWallClockTime(5000)
    observed.afterCommit = () => {}
    if (state) return { title, commands, stores, ...state, expected }
  }
  throw new Error(`${title} was never stopped with a backlog`)
}

const recordings: Recording[] = []
const chosen = release === 'baseline' ? scripts : { ...keptScripts, ...movedScripts }
for (const [title, script] of Object.entries(chosen))
  recordings.push(await record(title, await commandsOf(script)))
for (const title of Object.keys(applications)) recordings.push(await record(title, []))
writeRecordings(release, recordings)
