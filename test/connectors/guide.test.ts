import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { root } from '../support/sources.ts'
import { ConnectCluster, longTimeouts } from './connect-cluster.ts'
import { installPostgres, startPostgres } from './servers/postgres.ts'

const readGuide = (name: string) => readFileSync(join(root, 'docs', name), 'utf8')
const naru = `exec ${process.execPath} ${join(root, 'packages/apps/cli/bin/naru.js')}`
let cluster: ConnectCluster
let postgres: Awaited<ReturnType<typeof startPostgres>>

beforeAll(async () => {
  postgres = await startPostgres()
  const { host, port, password } = postgres.connection
  // The tutorial creates this user, who is no superuser.
  const variables = { PGHOST: host, PGPORT: `${port}`, PGUSER: 'app', PGPASSWORD: password }
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
  vi.stubEnv('PATH', `${await installPostgres()}/bin:${process.env['PATH']}`)
  cluster = await ConnectCluster.start({ settings: longTimeouts, workers: 0 })
  await cluster.startWorker({
    CONNECT_CONFIG_PROVIDERS_ENV_PARAM_ALLOWLIST_PATTERN: 'PGPASSWORD',
    PGPASSWORD: password,
  })
  symlinkSync(join(root, 'node_modules'), join(cluster.directory, 'node_modules'))
})
afterAll(() => Promise.all([cluster, postgres].map((it) => it?.[Symbol.asyncDispose]())))

function saveFiles(page: string): void {
  const { host, port } = postgres.connection
  for (const [, name = '', text = ''] of page.matchAll(/this as\s`(.+)`:\n\n```\w+\n([^`]*)```/g)) {
    const local = withAbsolutePaths(text)
      .replace('"localhost"', `"${host}", "database.port": "${port}"`)
      .replace('//localhost/', `//${host}:${port}/`)
    mkdirSync(dirname(join(cluster.directory, name)), { recursive: true })
    writeFileSync(join(cluster.directory, name), local)
  }
}

/** The worker runs in another directory than the commands. */
function withAbsolutePaths(text: string): string {
  return text.replaceAll('"file": "', `"file": "${cluster.directory}/`)
}

async function shell(command: string, interruption?: () => Promise<unknown>) {
  const { directory, worker, brokers } = cluster
  const script = withAbsolutePaths(command)
    .replace('npx --no-install naru', naru)
    .replace('localhost:8083', worker.url)
    .replace(/-U postgres(?=.*CREATE ROLE)/, `-U ${postgres.connection.user}`)
  const child = spawn('sh', ['-c', `exec 2>&1; ${script}`], {
    cwd: directory,
    env: {
      ...process.env,
      INIT_CWD: directory,
      NO_COLOR: '1',
      FORCE_COLOR: undefined,
      no_proxy: '*',
      NARU_BOOTSTRAP: brokers.bootstrap,
      CONNECT_URL: worker.url,
    },
  })
  const closed = once(child, 'close')
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text) => {
    output += text
  })
  await interruption?.().finally(() => child.kill('SIGINT'))
  const [exitCode] = await closed
  // Progress lines appear only in a slow run.
  const progress = /^(\d+ records?, \d+\/s|\S+: waiting for the connectors to catch up)\n/gm
  return { exitCode, output: output.replace(progress, '') }
}

// The reference pages use the file and the topic that CONNECT.md creates.
it.each([
  'guides/CONNECT.md',
  'reference/services/connect.md',
  'reference/CONNECT-TRANSFORMS.md',
  'guides/WRITING-CONNECTORS.md',
  'tutorials/DATABASE-COPY.md',
])('the examples of %s work', async (guide) => {
  const page = readGuide(guide)
  saveFiles(page)
  const examples = [...page.matchAll(/^\$ ((?:'[^']*'|[^'\n])*)\n([\s\S]*?)(?=^\$ |^```)/gm)]
  expect(examples).toHaveLength(page.match(/^\$ /gm)!.length)
  const compact = (text: string) =>
    text.replace(/\s|\^C/g, '').replace(/127\.0\.0\.1:\d+/g, 'worker')
  for (const [, command = '', expected = ''] of examples) {
    const pattern = new RegExp(`^${compact(expected).split('...').map(RegExp.escape).join('.*')}$`)
    const topic = command.includes('shout') ? 'shouts' : 'notes'
    const interruption = expected.includes('^C') ? () => cluster.waitForValues(topic, 2) : undefined
    let result = await shell(command, interruption)
    // The effects of earlier commands take a moment to show.
    if (/ (status|list)\b|^curl -s \S+$/.test(command)) {
      await eventually(command, async () => {
        if (pattern.test(compact(result.output))) return true
        result = await shell(command)
        return undefined
      }).catch(() => {})
    }
    expect(compact(result.output), `${command}\n${result.output}`).toMatch(pattern)
    expect(result.exitCode, command).toBe(0)
  }
})

it('DATABASE-COPY.md leaves nothing in the source database', async () => {
  const leftovers = `SELECT slot_name FROM pg_replication_slots UNION SELECT pubname FROM pg_publication
    UNION SELECT evtname FROM pg_event_trigger UNION SELECT nspname FROM pg_namespace WHERE oid > 16383
    UNION SELECT relname FROM pg_class WHERE relreplident = 'f'`
  expect(await shell(`psql -At shop -c "${leftovers}"`)).toEqual({ exitCode: 0, output: '' })
})

it.each([
  ['run', 'file=/etc/passwd', 1, /Task 0 of bad failed: .*\n +Hint: Add its directory/],
  ['run', 'fiel=x', 2, /Unsupported option fiel/],
  ['validate', 'fiel=x', 1, /fiel +Unsupported option fiel/],
  ['create --url http://127.0.0.1:2', 'file=x', 3, /NARU-CON-001/],
])('naru connect %s with %s exits with %i', async (command, line, exitCode, output) => {
  writeFileSync(
    join(cluster.directory, 'bad.properties'),
    `connector.class=FileStreamSource\ntopic=t\n${line}`,
  )
  expect(await shell(`npx --no-install naru connect ${command} bad.properties`)).toEqual({
    exitCode,
    output: expect.stringMatching(output),
  })
})
