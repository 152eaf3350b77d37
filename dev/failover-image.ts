// Regenerates the README's image: kills the leader under its gRPC client, on a temporary cluster,
// and saves the console's timeline. Needs Chromium.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { leasePorts } from '@naru/launcher'
import { openBrowser } from '../test/support/console/browser.ts'
import { type NaruOptions, startNaru } from '../test/support/naru.ts'
import { root } from '../test/support/sources.ts'

const path = join(root, 'docs/images/failover-timeline.png')
/** Gives the phases before and after the failover a visible width. */
const phaseMs = 4_000

await using resources = new AsyncDisposableStack()

function start(args: readonly string[], options: NaruOptions = {}) {
  return resources.adopt(startNaru(args, { ...options, timeoutMs: 300_000 }), async (program) => {
    program.child.kill()
    await program.exited
  })
}

const directory = resources.use(mkdtempDisposableSync(join(tmpdir(), 'naru-image-'))).path
const { basePort } = resources.use(await leasePorts(3))
const cluster = start(['dev', '--with=console', `--port=${basePort}`, `--directory=${directory}`])
await cluster.until('cluster-ready')
const lines = cluster.output.stdout.trim().split('\n')
const events = lines.map((line) => JSON.parse(line))

const { context } = resources.use(await openBrowser(events.at(-1).services[0].url))
const page = await context.newPage()
const press = (name: string) => page.getByRole('button', { name }).click()
await page.setViewportSize({ width: 1280, height: 860 })
await page.goto('/')
await press('Start sample traffic')
await page.getByRole('link', { name: 'Failover timeline' }).first().click()

const client = start([], {
  script: join(root, 'examples/typescript/failover.ts'),
  env: { NARU_GRPC: events.flatMap(({ grpc }) => (grpc ? `localhost:${grpc.port}` : [])).join() },
})
await client.until('is the leader')
const [, leader] = /Broker (\d+)/.exec(client.output.stdout) ?? []
await sleep(phaseMs)
await press(`Kill broker ${leader}`)
const { code, stdout, stderr } = await client.exited
assert.equal(code, 0, stderr)
await press(`Restart broker ${leader}`)
await page.getByText('Recovered', { exact: true }).waitFor()
await sleep(phaseMs)

await page.mouse.move(0, 0)
await page.getByRole('region', { name: 'Brokers over time' }).screenshot({ path })
console.log(`${stdout}Wrote ${path}`)
