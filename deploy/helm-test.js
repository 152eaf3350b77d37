// Usage: node helm-test.js BOOTSTRAP [SERVICE_URL...]
// `helm test`: checks the cluster's health, a round trip through a new topic, and the services.
import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const [bootstrap, ...services] = process.argv.slice(2)
const { env } = process
const cli = join(import.meta.dirname, '../node_modules/@naru/cli/bin/naru.js')
/** For a release that is still starting. Helm waits for five minutes by default. */
const startupSeconds = 120
const directory = mkdtempSync(join(tmpdir(), 'naru-test-'))
const config = join(directory, 'client.properties')

/** The login of the first super user in the Secret of the initial users. */
function initialLogin() {
  const superUsers = env.SUPER_USERS.split(';')
  for (const entry of env.USERS.split(',')) {
    const [, name, password] = /^([^:]+):(.*)$/.exec(entry.trim()) ?? []
    if (!superUsers.includes(`User:${name}`)) continue
    const login = `sasl.username=${name}\nsasl.password=${password}`.replaceAll('\\', '\\\\')
    return `sasl.mechanism=SCRAM-SHA-512\n${login}`
  }
  throw new Error('auth.usersSecret must have a super user, unless test.credentialsSecret is set')
}

function naru(args, input = '') {
  const command = [cli, ...args, '--bootstrap', bootstrap, '--command-config', config]
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { input })
  if (status === 0) return stdout.toString()
  throw new Error(`naru ${args.join(' ')} failed:\n${stdout}${stderr}`)
}

function checkRoundTrip() {
  const topic = `naru-helm-test-${randomUUID()}`
  const values = Array.from({ length: 100 }, (_, index) => String(index))
  const timeout = ['--timeout', '1m']
  try {
    naru(['topic', 'create', topic, '--partitions', '6', ...timeout])
    const lines = values.map((value) => `${value}:${value}\n`).join('')
    naru(['produce', topic, '--key-separator', ':', ...timeout], lines)
    const read = naru(['consume', topic, '--exit', '--template', '%v\\n', ...timeout])
    if (read.trim().split('\n').sort().join() !== values.sort().join())
      throw new Error(`The topic must have the values 0 to ${values.length - 1}, got:\n${read}`)
  } finally {
    naru(['topic', 'delete', topic, '--yes', '--if-exists', ...timeout])
  }
  console.log(`Wrote and read ${values.length} records`)
}

async function checkService(url) {
  const deadline = performance.now() + startupSeconds * 1_000
  for (;;) {
    const problem = await fetch(`${url}/healthz/ready`, {
      signal: AbortSignal.timeout(10_000),
    }).then(
      (response) => (response.ok ? undefined : `status ${response.status}`),
      (error) => (error.cause ?? error).message,
    )
    if (problem === undefined) return console.log(`${url} is ready`)
    if (performance.now() > deadline) throw new Error(`${url} is not ready: ${problem}`)
    await sleep(1_000)
  }
}

try {
  const properties = [
    `security.protocol=${env.SECURITY_PROTOCOL}`,
    env.NODE_EXTRA_CA_CERTS && `ssl.truststore.location=${env.NODE_EXTRA_CA_CERTS}`,
    env.CLIENT_PROPERTIES ?? (env.USERS && initialLogin()),
  ]
  writeFileSync(config, properties.filter(Boolean).join('\n'), { mode: 0o600 })
  console.log(naru(['cluster', 'health', '--until', 'healthy', '--timeout', `${startupSeconds}s`]))
  checkRoundTrip()
  await Promise.all(services.map(checkService))
} catch (error) {
  console.error(error.message)
  process.exitCode = 1
} finally {
  rmSync(directory, { recursive: true })
}
