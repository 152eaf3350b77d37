// Follows the README and Getting started as printed, each in a fresh clone, on the default ports.
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isListening } from '@naru/launcher'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFailed } from 'vitest'
import { openBrowser } from '../support/console/browser.ts'
import { missingDocker } from '../support/docker.ts'
import { within } from '../support/eventually.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'
import { cloneRepository, newcomerEnvironment } from './fresh-clone.ts'
import { type Step, stepsOf } from './steps.ts'
import { Job, Launcher, Shell } from './terminals.ts'

const env = newcomerEnvironment()
const noDocker = missingDocker()
const failoverClient = 'npm run -s example:failover'

/** What differs between two correct runs. Everything else must match the page. */
const variable: readonly (readonly [RegExp, string])[] = [
  [/ *\d[\d,.]* m?s\b/g, ' DURATION'],
  [/\bid [\w-]{22}/g, 'id ID'],
  [/ in \/.*\/\.naru/g, ' in DIRECTORY'],
  [/leader \d · epoch \d+/g, 'QUORUM'],
  [/^! brokers? .* not ready yet.*\n/gm, ''],
  [/numbers-\w+/g, 'TOPIC'],
  [/Broker \d (?=is the leader|took over)/g, 'BROKER'],
  [/\b(\d+) records acknowledged, \1 read back/g, 'RECORDS'],
  // The failover client may be connected to the broker that is killed.
  [/^localhost:\d+: .*; retrying\n/gm, ''],
]

function normalize(output: string): string {
  return variable.reduce((text, [pattern, mask]) => text.replace(pattern, mask), output).trim()
}

function titleOf(step: Step): string {
  if (step.kind === 'run') return step.command.replace(/ +# .*/, '')
  if (step.kind === 'open') return `open ${step.link}`
  if (step.kind === 'click') return `press ${step.button}`
  return step.kind === 'save' ? `save ${step.file}` : `press ${step.key}`
}

describe.each(['README.md', 'docs/tutorials/GETTING-STARTED.md'])('%s', (page) => {
  const resources = new AsyncDisposableStack()
  let cwd: string
  let shell: Shell
  let launcher: Launcher | undefined
  let hasContainers = false
  let browser: Awaited<ReturnType<typeof openBrowser>> | undefined
  let tab: Page | undefined
  /** The failover client, with its output up to the line that names the leader. */
  let client:
    | { job: Job; opening: string; leader: string; expected: string | undefined }
    | undefined

  beforeAll(async () => {
    if (await isListening(9092)) throw new Error(`${page} needs port 9092, which is in use`)
    const home = resources.use(mkdtempDisposableSync(join(tmpdir(), 'naru-readme-')))
    cwd = join(home.path, 'my projects', 'naru')
    cloneRepository(cwd)
    shell = resources.use(new Shell({ cwd, env }))
  })

  afterAll(() => quitCluster().finally(() => resources.disposeAsync()))

  /** A reader quits one cluster before starting the next. */
  async function quitCluster(): Promise<void> {
    await browser?.[Symbol.asyncDispose]()
    browser = tab = undefined
    if (launcher !== undefined) {
      const previous = launcher
      launcher = undefined
      expect(await previous.quit(), previous.unread).toBe(0)
    }
    if (hasContainers) {
      hasContainers = false
      const down = ['compose', '--project-directory', cwd, '--profile', '*', 'down', '--volumes']
      await run('docker', down, { env, timeoutMs: 300_000 })
    }
  }

  async function startCluster(command: string, expected = ''): Promise<void> {
    await quitCluster()
    launcher = resources.use(new Launcher(command, { cwd, env }))
    const banner = await launcher.readUntil('q quit')
    expect(normalize(banner)).toContain(normalize(expected))
    const [, bootstrap] = /Bootstrap +(\S+)/.exec(banner) ?? []
    await runCommand(`npx --no-install naru cluster health -b ${bootstrap} --until healthy`)
    for (const [url] of banner.matchAll(/http:\/\/127\.0\.0\.1:\d+/g))
      expect((await fetch(`${url}/healthz/ready`)).status, url).toBe(200)
  }

  async function runCommand(command: string, expected?: string): Promise<void> {
    if (/^docker compose .*\bup\b/.test(command) && !hasContainers) {
      await quitCluster()
      hasContainers = true
    }
    const { status, output } = await shell.run(command)
    expect(status, output.slice(-30_000)).toBe(0)
    if (expected !== undefined) expect(normalize(output)).toBe(normalize(expected))
  }

  async function consoleTab(): Promise<Page> {
    if (tab === undefined) {
      browser = await openBrowser('http://localhost:8080')
      tab = await browser.context.newPage()
      await tab.goto('/')
    }
    return tab
  }

  async function click(role: 'link' | 'button', name: string): Promise<void> {
    await (await consoleTab()).getByRole(role, { name }).first().click()
  }

  /** The page shows the client's output once, for both kinds of cluster. */
  async function startClient(expected = client?.expected): Promise<void> {
    const job = resources.use(new Job(failoverClient, { cwd, env }))
    const opening = await job.readUntil(' is the leader')
    client = { job, opening, leader: /Broker (\d+)/.exec(opening)![1]!, expected }
  }

  async function expectFailover(): Promise<void> {
    const { job, opening, leader, expected = '' } = client!
    expect(await within(180_000, 'the client exits', job.status()), job.unread).toBe(0)
    expect(normalize(opening + job.unread)).toBe(normalize(expected))
    expect(await isListening(9091 + Number(leader)), 'the leader stays down').toBe(false)
    await runCommand('npx --no-install naru topic list')
  }

  const expectRecovery = () =>
    runCommand('npx --no-install naru cluster health --until healthy --timeout 3m')

  async function pressButton(button: string): Promise<void> {
    const isForLeader = button === 'Kill' || button === 'Restart'
    await click('button', isForLeader ? `${button} broker ${client?.leader}` : button)
    if (button === 'Kill') await expectFailover()
    if (button === 'Restart') await expectRecovery()
    if (button === 'Start sample traffic') {
      const consume = () => shell.run('npx --no-install naru consume sample-orders -o start -n 1')
      await expect.poll(consume, { timeout: 90_000 }).toMatchObject({ status: 0 })
    }
  }

  async function enter(command: string, expected?: string): Promise<void> {
    if (command.startsWith('npm start')) return startCluster(command, expected)
    if (command === failoverClient) return startClient(expected)
    const [, action] = /^docker compose (kill|start) broker-\d/.exec(command) ?? []
    if (action === undefined) return runCommand(command, expected)
    await runCommand(command.replace(/broker-\d/, `broker-${client?.leader}`), expected)
    await (action === 'kill' ? expectFailover() : expectRecovery())
  }

  async function take(step: Step): Promise<void> {
    if (step.kind === 'save') {
      const { output } = await shell.run('pwd')
      writeFileSync(join(output.trim(), step.file), step.content)
    } else if (step.kind === 'press') launcher?.press(step.key)
    else if (step.kind === 'open') await click('link', step.link)
    else if (step.kind === 'click') await pressButton(step.button)
    else await enter(step.command, step.output)
  }

  const steps = stepsOf(readFileSync(join(root, page), 'utf8'))
  for (const [index, step] of steps.entries()) {
    // The failover client cannot finish without the step after it, which kills the leader.
    const decisive = titleOf(step) === failoverClient ? steps[index + 1]! : step
    it(titleOf(step), async ({ skip }) => {
      skip(titleOf(decisive).startsWith('docker ') && noDocker !== undefined, noDocker)
      onTestFailed(() => console.error(`${launcher?.unread ?? ''}\n${shell.unread}`))
      await take(step)
    })
  }
})
