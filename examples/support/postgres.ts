/** A throwaway PostgreSQL database with logical replication. */
import { execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { chownSync, existsSync, globSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { ExampleError, waitFor } from './example.ts'

export interface Database extends AsyncDisposable {
  readonly url: string
}

/** The conventional id of the unprivileged user. */
const unprivilegedId = 65_534

/** Creates a database on an existing server. Disposal drops it, with its replication slots. */
export async function createDatabase(serverUrl: string): Promise<Database> {
  await using stack = new AsyncDisposableStack()
  const admin = new pg.Client(serverUrl)
  await admin.connect().catch((error) => {
    throw new ExampleError(`Cannot connect to PostgreSQL: ${error.message || error.code}`)
  })
  stack.defer(() => admin.end())
  const [{ wal_level: level }] = (await admin.query('SHOW wal_level')).rows
  if (level !== 'logical') throw new ExampleError(`wal_level must be logical, got ${level}`)
  const name = `naru_example_${randomBytes(4).toString('hex')}`
  await admin.query(`CREATE DATABASE ${name}`)
  stack.defer(async () => {
    // A slot that is in use would prevent the drop.
    const terminate = 'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1'
    await waitFor('its sessions', async () => (await admin.query(terminate, [name])).rowCount === 0)
    await admin.query(`DROP DATABASE ${name} WITH (FORCE)`)
  })
  const url = new URL(serverUrl)
  url.pathname = name
  return Object.assign(stack.move(), { url: url.href })
}

/** Runs the locally installed PostgreSQL on a free port, in a temporary directory. */
export async function startPostgres(): Promise<Database> {
  const bin = findPrograms()
  await using stack = new AsyncDisposableStack()
  const { path: cwd } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'naru-postgres-')))
  // PostgreSQL does not run as root.
  const user = process.getuid?.() === 0 ? { uid: unprivilegedId, gid: unprivilegedId } : undefined
  if (user !== undefined) chownSync(cwd, user.uid, user.gid)
  const password = randomBytes(16).toString('hex')
  writeFileSync(join(cwd, 'password'), password)
  const flags = '-D data -U naru --pwfile password -A scram-sha-256 -E UTF8 --no-locale --no-sync'
  await promisify(execFile)(join(bin, 'initdb'), flags.split(' '), { cwd, ...user })

  const port = await freePort()
  const settings = `-D data -h 127.0.0.1 -p ${port} --unix_socket_directories= --wal_level=logical`
  const server = spawn(join(bin, 'postgres'), settings.split(' '), { cwd, ...user })
  let log = ''
  server.stderr.on('data', (text) => {
    log += text
  })
  const closed = once(server, 'close')
  stack.defer(async () => {
    server.kill('SIGQUIT')
    await closed
  })
  await waitFor('PostgreSQL', () => {
    if (server.exitCode !== null) throw new ExampleError(`PostgreSQL exited:\n${log}`)
    return log.includes('ready to accept connections')
  })
  const url = `postgresql://naru:${password}@127.0.0.1:${port}/postgres`
  return Object.assign(stack.move(), { url })
}

function findPrograms(): string {
  // Debian and Ubuntu keep the server's programs off the PATH.
  const directories = [
    ...(process.env['PATH'] ?? '').split(delimiter),
    ...globSync('/usr/lib/postgresql/*/bin'),
  ]
  const bin = directories.find((directory) => existsSync(join(directory, 'initdb')))
  if (bin !== undefined) return bin
  throw new ExampleError(
    'Cannot find initdb on the PATH. Install PostgreSQL 13 or later, or pass --postgres URL',
  )
}

async function freePort(): Promise<number> {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}
