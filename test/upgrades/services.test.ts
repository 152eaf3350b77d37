// An upgrade of the brokers and then of every service, while records pass through all of them.
import { pathToFileURL } from 'node:url'
import { SerialQueue } from '@naru/async'
import { silentLogger as logger } from '@naru/base'
import { connect } from '@naru/client'
import { serviceFlagsOf } from '@naru/runtime/v8-flags'
import * as streams from '@naru/streams'
import { expect, it, onTestFailed } from 'vitest'
import { Feed, forAllFeeds } from '../outage/feeds.ts'
import { type Host, startPipelines } from '../outage/pipelines.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { executable, naru } from '../support/naru.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { ServerProcess } from '../support/server-process.ts'
import { entryPointOf, executableOf, hasGitHistory, level15Commit } from './installed-commit.ts'

interface Version {
  readonly executable: string
  readonly streams: typeof streams
}

const current: Version = { executable, streams }
const poll = { timeout: 120_000 }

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
  `every service continues what ${level15Commit} has left`,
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
  },
  900_000,
)
