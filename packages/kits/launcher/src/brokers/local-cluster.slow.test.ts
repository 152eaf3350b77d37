// Tests the launcher against a fake broker whose behavior is selected by its config file.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { BrokerExit } from './broker-exit.ts'
import { LocalCluster } from './local-cluster.ts'

/**
 * Behaviors:
 * - `ready`: reports readiness and stops on request
 * - `crashing`: exits when its file changes
 * - `ignores-stop`: never shuts down
 * - `never-ready`: never reports readiness
 * - `failing`: fails at startup
 */
const program = `
import { spawn } from 'node:child_process'
import { readFileSync, watch } from 'node:fs'
const [, , command, , file, , setting] = process.argv
const kind = readFileSync(file, 'utf8')
const nodeId = Number(setting.split('=')[1])
const run = () => {
  if (kind === 'crashing') watch(file, () => process.exit(4))
  if (kind !== 'never-ready') process.send({ event: 'ready', nodeId, command })
  if (kind !== 'ignores-stop') process.on('disconnect', () => process.exit(0))
  process.on('message', () => {})
  setInterval(() => {}, 1e9)
}
const fail = () => {
  console.error('x\\n'.repeat(30))
  // Print the last line only after this process has exited.
  const last = "while kill -0 $PPID 2>/dev/null; do :; done; echo '✗ Startup failed' >&2"
  spawn('sh', ['-c', last], { stdio: 'inherit' }).unref()
  process.exitCode = 3
}
if (kind === 'failing') fail()
else run()
`
let directory: string
let clusters: LocalCluster[]

beforeEach(() => {
  clusters = []
  directory = mkdtempSync(join(tmpdir(), 'naru-local-cluster-'))
  writeFileSync(join(directory, 'program.mjs'), program)
})

afterEach(async () => {
  await Promise.all(clusters.map((cluster) => cluster.stopAll(0)))
  rmSync(directory, { recursive: true, force: true })
})

function start(...kinds: string[]) {
  const ready: number[] = []
  const exits: (BrokerExit & { running: number })[] = []
  const specs = kinds.map((kind, index) => {
    const nodeId = index + 1
    const file = join(directory, `broker-${nodeId}`)
    writeFileSync(file, kind)
    return { nodeId, file, lines: undefined, settings: [`node.id=${nodeId}`] }
  })
  const cluster = new LocalCluster(specs, {
    executable: join(directory, 'program.mjs'),
    onReady: ({ nodeId }) => ready.push(nodeId),
    onExit: (exit, running) => exits.push({ ...exit, running }),
  })
  clusters.push(cluster)
  return { cluster, ready, exits }
}

it('becomes ready when all brokers are ready, and stops them all', async () => {
  const { cluster, ready, exits } = start('ready', 'ready', 'ready')
  expect(cluster.notReady).toEqual([1, 2, 3])
  const outcome = await cluster.started()
  expect(outcome).toMatchObject({
    state: 'ready',
    brokers: [1, 2, 3].map((nodeId) => ({ nodeId })),
  })
  expect(ready.sort()).toEqual([1, 2, 3])
  expect(cluster.notReady).toEqual([])
  const { killed } = await cluster.stopAll(10_000)
  expect(killed).toEqual([])
  expect(exits.map(({ code }) => code)).toEqual([0, 0, 0])
})

it('reports a broker that exits during startup, with its last output', async () => {
  const { cluster } = start('never-ready', 'failing', 'never-ready')
  const outcome = await cluster.started()
  expect(outcome).toMatchObject({ state: 'exited', exit: { nodeId: 2, code: 3, signal: null } })
  const { lastLines } = (outcome as { exit: BrokerExit }).exit
  expect(lastLines).toHaveLength(20)
  expect(lastLines.at(-1)).toBe('✗ Startup failed')
})

it('keeps running after a broker exits, until the last one exits', async () => {
  const { cluster, exits } = start('ready', 'crashing')
  await cluster.started()
  const allExited = cluster.allExited()
  writeFileSync(join(directory, 'broker-2'), 'end now')
  await expect.poll(() => exits).toMatchObject([{ nodeId: 2, code: 4, running: 1 }])
  await cluster.stopAll(10_000)
  expect(await allExited).toMatchObject({ state: 'exited', exit: { nodeId: 1, code: 0 } })
  expect(exits).toMatchObject([{}, { nodeId: 1, running: 0 }])
})

it('kills only the brokers that exceed the shutdown timeout', async () => {
  const { cluster } = start('ready', 'ignores-stop')
  await cluster.started()
  const { exits, killed } = await cluster.stopAll(500)
  expect(killed).toEqual([2])
  expect(exits).toMatchObject([
    { code: 0, signal: null },
    { code: null, signal: 'SIGKILL' },
  ])
})

it('restarts a killed broker, but not a running one or after shutdown', async () => {
  const { cluster, ready, exits } = start('ready', 'ready')
  await cluster.started()
  await cluster.kill(1)
  expect(exits).toMatchObject([{ nodeId: 1, signal: 'SIGKILL', running: 1 }])
  expect({ running: cluster.running, exited: cluster.exited }).toEqual({
    running: [2],
    exited: [1],
  })
  await cluster.restart(1)
  await cluster.restart(2)
  expect(ready.toSorted()).toEqual([1, 1, 2])
  expect(cluster.running).toEqual([2, 1])
  await cluster.stopAll(10_000)
  await cluster.restart(1)
  expect(cluster.running).toEqual([])
})

it('reports why a restart failed', async () => {
  const { cluster } = start('ready', 'ready')
  await cluster.started()
  await cluster.kill(1)
  writeFileSync(join(directory, 'broker-1'), 'failing')
  await expect(cluster.restart(1)).rejects.toMatchObject({
    message: 'Broker 1 exited with code 3',
    hint: expect.stringContaining('Startup failed'),
  })
})
