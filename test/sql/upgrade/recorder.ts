/** Runs the packages of a checkout, and captures what their simulated tasks have committed. */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { SimulatedTask } from '../../../packages/sdk/streams/src/testing/simulated-task.ts'
import type {
  SimulatedTopics,
  Transaction,
} from '../../../packages/sdk/streams/src/testing/simulated-topics.ts'
import type { ClusterState } from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import type { Registry, Release, Version } from './recording.ts'

export class Recorder {
  version!: Version
  release!: Release
  /** Called whenever a task has committed. */
  afterCommit = () => {}
  #defaults: Record<string, unknown> = {}
  #topics!: SimulatedTopics
  readonly #tasks = new Set<SimulatedTask>()
  readonly #transactions = new Set<Transaction>()

  /** @param checkout Has commit 3ba5e85d3 or a later one, and its dependencies. */
  static async open(checkout: string): Promise<Recorder> {
    const load = (path: string) => import(pathToFileURL(resolve(checkout, 'packages', path)).href)
    const recorder = new Recorder()
    recorder.version = {
      sql: await load('apps/sql/src/index.ts'),
      streams: await load('sdk/streams/src/index.ts'),
      serdes: await load('sdk/serdes/src/index.ts'),
      ...(await load('sdk/streams/src/testing/task-simulator.ts')),
    }
    const { queryKeys } = await load('apps/sql/src/server/config.ts')
    for (const [name, key] of Object.entries<{ default: unknown }>(queryKeys))
      recorder.#defaults[name] = key.default
    const { currentStateVersion } = await load('apps/sql/src/catalog/decisions.ts').catch(() =>
      load('apps/sql/src/catalog/catalog.ts'),
    )
    recorder.release = `version-${currentStateVersion as number}`
    recorder.#observe(
      (await load('sdk/streams/src/testing/simulated-topics.ts')).SimulatedTopics.prototype,
      (await load('sdk/streams/src/testing/simulated-task.ts')).SimulatedTask.prototype,
    )
    return recorder
  }

  /** The simulator does not expose its topics and tasks. */
  #observe(topics: SimulatedTopics, task: SimulatedTask): void {
    const recorder = this
    const { append } = topics
    const { start, commit } = task
    topics.append = function (record, transaction) {
      recorder.#topics = this
      if (transaction) recorder.#transactions.add(transaction)
      append.call(this, record, transaction)
    }
    task.start = function () {
      recorder.#tasks.add(this)
      return start.call(this)
    }
    task.commit = async function (isOverdue) {
      const hasCommitted = await commit.call(this, isOverdue)
      if (hasCommitted) recorder.afterCommit()
      return hasCommitted
    }
  }

  /** Forgets the last simulation. */
  reset(): void {
    this.#tasks.clear()
    this.#transactions.clear()
    this.afterCommit = () => {}
  }

  /**
   * Plans a script at the defaults of the release's server.
   * @param counts The partition count of each topic. Gains those that the script creates.
   */
  async plan(script: string, counts: Map<string, number>, registry: Registry, now: number) {
    const { sql } = this.version
    const environment = {
      functions: sql.builtInFunctions,
      registry: registry.client,
      properties: {
        ...this.#defaults,
        'ksql.persistence.default.format.key': 'JSON',
        'ksql.persistence.default.format.value': 'JSON',
      },
      now: () => now,
      describeTopic: async (topic: string) =>
        counts.has(topic) ? { partitions: counts.get(topic)!, replicas: 1 } : undefined,
    }
    const commands: string[] = []
    let catalog = sql.emptyCatalog
    for (const statement of sql.parseScript(script)) {
      if (statement.kind === 'set')
        Object.assign(environment.properties, { [statement.name]: statement.value })
      if (!sql.changesCatalog(statement)) continue
      const plan = await sql.planStatement(statement, catalog, environment)
      if (plan.createTopic) counts.set(plan.createTopic.name, plan.createTopic.partitions)
      for (const { subject, schema } of plan.registerSchemas ?? [])
        await registry.client.register(subject, schema)
      if (plan.command === undefined) continue
      commands.push(JSON.stringify(plan.command))
      catalog = sql.applyCommand(catalog, JSON.parse(commands.at(-1)!))
    }
    return commands
  }

  /** The latest offset of each application in each partition. */
  get offsets(): ClusterState['offsets'] {
    const all = [...this.#tasks].flatMap(({ options, committed }) =>
      committed.map((at) => ({ ...at, applicationId: options.subtopology.applicationId })),
    )
    const ascending = all.sort((a, b) => Number(a.offset - b.offset))
    const idOf = (at: (typeof all)[number]) => `${at.applicationId} ${at.topic} ${at.partition}`
    return [...new Map(ascending.map((at) => [idOf(at), at])).values()]
  }

  /** The committed contents of the cluster, with compacted changelogs and purged repartitions. */
  snapshot(): ClusterState {
    const { offsets } = this
    const counts = new Map<string, number>()
    for (const { subtopology, partitionCountOf } of this.#tasks.values().map((it) => it.options)) {
      const { sourceTopics, sinkTopics, stores } = subtopology
      for (const topic of [...sourceTopics, ...sinkTopics, ...stores.map((it) => it.topic)])
        counts.set(topic, partitionCountOf!(topic))
    }
    // An open transaction would hide the committed records behind it.
    const open = [...this.#transactions].filter(({ state }) => state === 'open')
    for (const transaction of open) transaction.state = 'aborted'
    const logs = [...counts].flatMap(([topic, length]) =>
      Array.from({ length }, (_, partition) => {
        const read = offsets.find((at) => at.topic === topic && at.partition === partition)?.offset
        const from = topic.endsWith('-repartition') ? (read ?? 0n) : 0n
        const { records, nextOffset } = this.#topics.fetch(topic, partition, from)
        const latest = new Map(records.map((record) => [record.key?.toString('hex'), record]))
        const isKept = ({ key, offset }: (typeof records)[number]) =>
          !topic.endsWith('-changelog') || latest.get(key?.toString('hex'))?.offset === offset
        return { topic, partition, records: records.filter(isKept), endOffset: nextOffset }
      }),
    )
    for (const transaction of open) transaction.state = 'open'
    return { logs, offsets }
  }
}

/** The records with rows in the repartition topics whose names end with `suffix`. */
export const backlogOf = ({ logs }: ClusterState, suffix = '-repartition') =>
  logs
    .flatMap(({ topic, records }) => (topic.endsWith(suffix) ? records : []))
    .filter(({ key, value }) => key !== null || value !== null).length
