// The three brokers of docker-compose.yml: access from the host and the container network,
// failover, and persistence across `down` and `up`.

import { join } from 'node:path'
import { isListening } from '@naru/launcher'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { buildTimeoutMs, missingDocker } from '../support/docker.ts'
import { commandsOf, runCommands } from '../support/guide-examples.ts'
import { isInstalled } from '../support/installed.ts'
import { naru } from '../support/naru.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'
import { SteadySender } from '../support/steady-sender.ts'

const project = 'naru-test'
const bootstrap = 'localhost:9092,localhost:9093,localhost:9094'

const docker = (args: string[], input = '') =>
  run('docker', args, { input, timeoutMs: buildTimeoutMs })
const compose = (...args: string[]) =>
  docker(['compose', '-p', project, '-f', join(root, 'docker-compose.yml'), ...args])
const kcat = (args: string[], input = '') => run('kcat', ['-b', bootstrap, ...args], { input })

/** Runs the CLI in another container on the compose network. */
const inNetwork = (args: string[], input = '') =>
  docker(['run', '--rm', '-i', '--network', `${project}_default`, 'naru', ...args], input)

const expectedOutput = 'from the host\nfrom the network\n'
const read = (topic: string) => kcat(['-C', '-q', '-e', '-o', 'beginning', '-t', topic])

async function untilHealthy(): Promise<void> {
  await compose('up', '--wait')
  const waitArgs = ['--until', 'healthy', '--timeout', '60s']
  await inNetwork(['cluster', 'health', '-b', 'broker-1:9092', ...waitArgs])
}

async function skipReason(): Promise<string | undefined> {
  const missing = missingDocker()
  if (missing !== undefined) return missing
  if (!isInstalled('kcat')) return 'kcat is not installed'
  return (await isListening(9092)) ? 'port 9092 is in use' : undefined
}

const reason = await skipReason()
if (reason !== undefined) process.stderr.write(`Skipped: ${reason}\n`)

describe.skipIf(reason !== undefined)('three containers', () => {
  beforeAll(async () => {
    await compose('up', '--build', '--wait')
  }, buildTimeoutMs)

  afterAll(() => compose('down', '--volumes'))

  it('advertise reachable addresses to the host and the container network', async () => {
    await inNetwork(['topic', 'create', 'orders', '-p', '1', '-b', 'broker-2:9092'])
    await kcat(['-P', '-t', 'orders'], 'from the host\n')
    await inNetwork(['produce', 'orders', '-b', 'broker-3:9092'], 'from the network\n')
    const consume = ['consume', 'orders', '-o', 'start', '-n', '2', '-f', '%v\\n']
    expect(await read('orders')).toBe(expectedOutput)
    expect(await inNetwork([...consume, '-b', 'broker-1:9092'])).toBe(expectedOutput)
  })

  it('are found by naru demo failover, which starts a broker that was killed', async () => {
    await compose('kill', 'broker-1')
    const result = await naru(['demo', 'failover', '-b', bootstrap], { timeoutMs: buildTimeoutMs })
    expect(result, result.stderr).toMatchObject({ code: 0 })
    expect(result.stdout).toMatch(/^Using the Docker Compose cluster .*:8080\nStarting broker 1/)
  })

  it('lose no acknowledged records when the leader is killed and restarted', async () => {
    await inNetwork(['topic', 'create', 'load', '-p', '1', '-b', 'broker-1:9092'])
    await using sender = await SteadySender.start(bootstrap, 'load')
    await sender.acknowledged.waitForMore(100)
    const { topics } = JSON.parse(await kcat(['-L', '-J', '-t', 'load']))
    const leader: number = topics[0].partitions[0].leader
    await compose('kill', `broker-${leader}`)
    await sender.acknowledged.waitForMore(300)
    await untilHealthy()
    await sender.stop()
    expect(await sender.acknowledged.findLost(bootstrap)).toEqual([])
  })

  it('keep their data across compose down and up', async () => {
    await compose('down')
    await untilHealthy()
    expect(await read('orders')).toBe(expectedOutput)
  })

  it('recover from the loss of a majority as the guide describes', async () => {
    const paths = { 'docker compose': `docker compose -p ${project} -f ${root}/docker-compose.yml` }
    const follow = (commands: string[]) => runCommands(commands, { paths, env: process.env })
    const commands = commandsOf('docs/guides/RECOVERY.md', 'With Docker Compose')
    await compose('rm', '--stop', '--force', 'broker-3')
    await docker(['volume', 'rm', `${project}_broker-3`])
    await follow(commands.slice(0, 3))
    const logs = () => compose('logs', 'broker-2')
    await expect.poll(logs, { timeout: 60_000, interval: 500 }).toContain('NARU-DIR-009')
    await follow(commands.slice(3))
    await untilHealthy()
    expect(await read('orders')).toBe(expectedOutput)
  }, 300_000)
})

describe.skipIf(reason !== undefined)('the secure compose file', () => {
  const overlay = ['-f', join(root, 'docker-compose.secure.yml'), '--profile', 'all']
  afterAll(() => compose(...overlay, 'down', '--volumes'))

  it(
    'starts every service with its own user, and again with the same volumes',
    async () => {
      await compose(...overlay, 'up', '--build', '--wait')
      await compose(...overlay, 'down')
      await compose(...overlay, 'up', '--wait')
      const list = compose(...overlay, 'exec', 'registry', 'naru', 'user', 'list')
      await expect(list).rejects.toThrow('CLUSTER_AUTHORIZATION_FAILED')
    },
    2 * buildTimeoutMs,
  )
})
