// The demos on a user's cluster: a secured `naru dev` that runs only some of the services.
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { clientConfig } from '@naru/cli-kit/client'
import { type Client, connect, secureFetch } from '@naru/client'
import { ControlClient, leasePorts } from '@naru/launcher'
import { afterAll, afterEach, assert, beforeAll, expect, it } from 'vitest'
import { naru, startNaru } from '../support/naru.ts'
import { runUseCase, useCaseTimeoutMs as timeoutMs } from '../support/use-case.ts'

const resources = new AsyncDisposableStack()
/** These resemble the topics of a demo. */
const userTopics = ['flights', 'naru-demo-0123456789']
let dev: Awaited<ReturnType<typeof ControlClient.list>>[number]
let client: Client
let env: Record<string, string>
let initial: unknown

beforeAll(async () => {
  const { path } = resources.use(mkdtempDisposableSync(join(tmpdir(), 'naru-demo-dev-')))
  const { basePort } = resources.use(await leasePorts(3))
  env = { INIT_CWD: path }
  const flags = ['--secure', '--no-console', '--with=registry,connect', `--port=${basePort}`]
  const launcher = startNaru(['dev', ...flags], { env, timeoutMs: 4 * timeoutMs })
  resources.defer(async () => {
    launcher.child.kill('SIGINT')
    await launcher.exited
  })
  await launcher.until('cluster-ready')
  const found = (await ControlClient.list()).find(({ directory }) => directory.startsWith(path))
  assert(found !== undefined)
  dev = found
  const options = { ...clientConfig(dev).security(), onError() {} }
  client = resources.use(await connect(`localhost:${basePort}`, options))
  for (const topic of userTopics) await client.admin.createTopic(topic)
  for (const topic of userTopics) await client.admin.describeTopic(topic)
  initial = await inventory()
})

afterEach(async () => {
  await expect.poll(inventory).toEqual(initial)
})

afterAll(() => resources.disposeAsync())

async function inventory() {
  const fetch = secureFetch(clientConfig(dev).security())
  const get = async (service: string, path: string) =>
    (await fetch(`${dev.services[service]?.url}${path}`)).json()
  const topics = (await client.admin.listTopics()).map(({ name }) => name)
  return {
    running: (await dev.control.status()).running.toSorted(),
    topics: topics.filter((name) => !name.startsWith('__')).sort(),
    groups: (await client.admin.groups.list()).map(({ groupId }) => groupId),
    subjects: await get('registry', '/subjects?deleted=true'),
    connectors: await get('connect', '/connectors'),
    files: readdirSync(join(dev.directory, 'connect-files')),
  }
}

it('naru demo failover finds the cluster, starts a broker that is down, and loses nothing', async () => {
  await dev.control.kill(1)
  const { code, stdout, stderr } = await naru(['demo', 'failover', '--target=both'], {
    env,
    timeoutMs,
  })
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  expect(stdout).toMatch(/^Using the naru dev cluster at .*\nStarting broker 1, which was down\n/)
})

it('naru demo pipeline starts only the missing services, and cleans up after Ctrl-C', async () => {
  const result = await runUseCase(['demo', 'pipeline'], { env, interruptAt: 'killed broker' })
  expect(result, result.stderr).toMatchObject({ code: 130, leftovers: [] })
  expect(result.stdout).toContain('starting services for this run: rest, sql\n')
})

it.each(['exactly-once', 'queue'])(
  'naru demo %s logs its processes in, and cleans up',
  async (demo) => {
    const result = await naru(['demo', demo, '--rounds=1'], { env, timeoutMs })
    expect(result, result.stderr).toMatchObject({ code: 0 })
  },
)
