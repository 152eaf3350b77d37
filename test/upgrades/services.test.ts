// An upgrade of the brokers and then of every service, while records pass through all of them.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { SerialQueue } from '@naru/async'
import { silentLogger as logger } from '@naru/base'
import { connect } from '@naru/client'
import { serviceFlagsOf } from '@naru/runtime/v8-flags'
import { sqlServer } from '@naru/sql'
import * as streams from '@naru/streams'
import { expect, it, onTestFailed } from 'vitest'
import { Feed, forAllFeeds } from '../outage/feeds.ts'
import { type Host, startPipelines } from '../outage/pipelines.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { executable, naru } from '../support/naru.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { ServerProcess } from '../support/server-process.ts'
import { executeSql, fromEarliest, queryRows } from '../support/sql-client.ts'
import { entryPointOf, executableOf, hasGitHistory, level15Commit } from './installed-commit.ts'

interface Version {
  readonly executable: string
  readonly streams: typeof streams
}

const current: Version = { executable, streams }
const poll = { timeout: 120_000, interval: 500 }

async function install(commit: string): Promise<Version> {
  const executable = await executableOf(commit)
  const library = new URL('../../../sdk/streams/src/index.ts', pathToFileURL(executable))
  return { executable, streams: await import(library.href) }
}

/** Starts everything in the version `old`. Each of `upgrades` restarts one in the current one. */
function oldHost(old: Version, bootstrap: string, resources: AsyncDisposableStack) {
  const upgrades: (() => Promise<void>)[] = []
  const processes: ServerProcess[] = []
  // Seven processes that start at once would starve the brokers on two cores.
  const startups = new SerialQueue()
  onTestFailed(() => console.error(processes.map(({ tail }) => tail).join('\n---\n')))
  const host: Host = {
    async startService({ name }, settings) {
      const [port] = await reservePorts(1)
      const flags = Object.entries(settings).map(([key, value]) => `--set=${key}=${value}`)
      const start = async (version: Version) => {
        const service = new ServerProcess(['-b', bootstrap, `--port=${port}`, ...flags], {
          program: [version.executable, name, 'start'],
          execArgv: serviceFlagsOf(name),
        })
        processes.push(service)
        resources.defer(async () => void (await service.terminate('SIGKILL')))
        await service.ready
        return service
      }
      const service = await startups.run(() => start(old))
      upgrades.push(async () => {
        expect(await service.terminate('SIGTERM'), `the exit code of ${name}`).toBe(0)
        await start(current)
      })
      return (await service.ready).url as string
    },
    async startStreams(define, options) {
      const start = async (library: typeof streams) => {
        const instance = new library.KafkaStreams(define(library), { ...options, logger })
        await resources.use(instance).start()
        return instance
      }
      let instance = await start(old.streams)
      upgrades.push(async () => {
        await instance.close()
        instance = await start(current.streams)
      })
      return () => instance
    },
  }
  return { host, upgrades }
}

async function startOldCluster(size: number, resources: AsyncDisposableStack) {
  const cluster = resources.use(await prepareCluster({ size, settings: smallInternalTopics }))
  for (const broker of cluster.brokers) broker.entryPoint = await entryPointOf(level15Commit)
  await cluster.startAll()
  const { brokers, bootstrap, directory } = cluster
  const timeouts = { requestTimeoutMs: 60_000, retryTimeoutMs: poll.timeout }
  const client = await connect(bootstrap, timeouts)
  resources.defer(() => client.destroy())
  return { brokers, bootstrap, directory, client }
}

it.runIf(hasGitHistory)(
  `every service continues what ${level15Commit} has left, or says how to replace it`,
  async () => {
    const old = await install(level15Commit)
    await using resources = new AsyncDisposableStack()
    const cluster = await startOldCluster(3, resources)
    const source = await startOldCluster(1, resources)
    const { host, upgrades } = oldHost(old, cluster.bootstrap, resources)
    const pipelines = await startPipelines({ ...cluster, source, resources, host })
    const feeds = pipelines.filter(({ hasSession }) => !hasSession).map((it) => new Feed(it))
    const underLoad = async (action: () => Promise<unknown>) => {
      const done = new AbortController()
      await Promise.all([
        forAllFeeds(feeds, (feed) => feed.run(done.signal)),
        action().finally(() => done.abort()),
      ])
      await forAllFeeds(feeds, (feed) => feed.verify())
    }
    const run = async (...args: string[]) => {
      const result = await naru([...args, '-b', cluster.bootstrap], { timeoutMs: poll.timeout })
      expect(result).toMatchObject({ code: 0 })
    }
    await underLoad(async () => {})

    // The state of a query that reads a table moves to other tasks, so the upgrade stops it. It
    // gets a server of its own, because the pipelines expect all of their queries to run.
    const sql = {
      url: await host.startService(sqlServer, {
        'ksql.service.id': 'tables_',
        'ksql.streams.state.dir': join(cluster.directory, 'tables'),
      }),
    }
    const execute = (script: string) => executeSql(sql, script, fromEarliest)
    const rowsOf = (table: string) => async () =>
      (await queryRows(sql, `SELECT * FROM ${table}`)).sort()
    await execute(`
      CREATE TABLE prices (item STRING PRIMARY KEY, cents INT)
        WITH (KAFKA_TOPIC = 'prices', PARTITIONS = 2, FORMAT = 'JSON');
      CREATE TABLE doubled AS SELECT item, 2 * cents AS cents FROM prices;
      INSERT INTO prices VALUES ('cake', 1);`)
    await expect.poll(rowsOf('doubled'), poll).toEqual([['cake', 2]])

    await underLoad(async () => {
      for (const broker of [...source.brokers, ...cluster.brokers]) {
        await broker.stop()
        broker.entryPoint = undefined
        await broker.start()
        await run('cluster', 'health', '--until', 'healthy')
      }
    })
    await underLoad(async () => {
      for (const upgrade of upgrades) await upgrade()
    })
    await underLoad(() => run('cluster', 'upgrade', '--yes'))

    const describe = async () => (await execute('SHOW QUERIES EXTENDED;'))[0].queryDescriptions[0]
    await expect.poll(describe, poll).toMatchObject({ state: 'ERROR' })
    const { id, queryErrors } = await describe()
    const error: string = queryErrors[0].errorMessage
    expect(error).toContain(`${id} has state version 4`)
    await execute(`${error.slice(error.indexOf('\n'))} INSERT INTO prices VALUES ('tea', 2);`)
    await expect.poll(rowsOf('doubled_v5'), poll).toEqual([
      ['cake', 2],
      ['tea', 4],
    ])
  },
  900_000,
)
