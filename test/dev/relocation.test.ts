// The directory of `naru dev` can be moved or copied, in every mode.
import { once } from 'node:events'
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join, relative } from 'node:path'
import { leasePorts, portsOf } from '@naru/launcher'
import { expect, it, onTestFinished } from 'vitest'
import { useCommandHost } from '../support/command-host/index.ts'
import { eventually } from '../support/eventually.ts'
import { snapshotTree } from '../support/file-tree.ts'
import { naru, startNaru } from '../support/naru.ts'

const hostedNaru = useCommandHost()

/** Has the separators and escapes of lists, properties files, URLs and shells. */
const awkward = (name: string) => `${name}, it's 100% a\\b é`

async function startDev(project: string, ...flags: string[]) {
  const { child, exited, until, output } = startNaru(['dev', ...flags], {
    env: { INIT_CWD: project },
    timeoutMs: 280_000,
  })
  const stop = async () => child.kill('SIGINT') && (await exited).code
  onTestFinished(async () => void (await stop()))
  await until('cluster-ready')
  const events = output.stdout.split('\n').flatMap((line) => (line ? JSON.parse(line) : []))
  const { bootstrap, security, services = [] } = events.find((e) => e.event === 'cluster-ready')
  const env = { NARU_BOOTSTRAP: bootstrap, NARU_COMMAND_CONFIG: security?.client ?? '' }
  return {
    env,
    stop,
    until,
    pidOf: (nodeId: number): number => events.find((event) => event.nodeId === nodeId).pid,
    urlOf: (name: string): string => services.find((s: { name: string }) => s.name === name).url,
    async run(args: string | readonly string[], input = '') {
      const result = await hostedNaru(typeof args === 'string' ? args.split(' ') : args, {
        env,
        input,
      })
      expect(result, String(args)).toMatchObject({ code: 0 })
      return result.stdout
    },
  }
}

/** The files that contain `text`, except for the output of the processes. */
function filesWith(text: string, project: string): string[] {
  return readdirSync(project, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => relative(project, join(entry.parentPath, entry.name)))
    .filter((path) => !/^\.naru\/([^/]+\/broker|[a-z]+)\.log$/.test(path))
    .filter((path) => readFileSync(join(project, path)).includes(text))
}

function editConfig(project: string, edit: (text: string) => string): void {
  const file = join(project, '.naru/broker-1/server.properties')
  writeFileSync(file, edit(readFileSync(file, 'utf8')))
}

it('stores no absolute path in any mode, and a copy leaves the original as it was', async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'naru-relocation-'))
  // The controller and the second shard have ports on either side of the broker's.
  using lease = await leasePorts(3)
  const [original, copy] = ['original', 'copy'].map((name) => join(root.path, awkward(name))) as [
    string,
    string,
  ]
  const modes = ['--controllers', '1', '--secure', '--tiered', '--port', `${lease.basePort + 1}`]
  await (await startDev(original, '-n', '1', '--no-console', ...modes)).stop()
  const layout = 'log.dirs=data,second\nnaru.shards=2\nnaru.shard.port.stride=1\n'
  editConfig(original, (text) => text + layout)

  const first = await startDev(original, '--with', 'all')
  await first.run('topic create orders -p 2 -c remote.storage.enable=true -c local.retention.ms=1')
  await first.run('produce orders', '{"id":1}\n')
  const statements = `CREATE STREAM orders (id INT) WITH (kafka_topic='orders', value_format='JSON');
    CREATE TABLE counts AS SELECT id, COUNT(*) AS n FROM orders GROUP BY id;`
  await first.run(['sql', '--server', first.urlOf('sql'), '-e', statements])
  await first.run(['broker', 'drain', '--host', 'host-1', join(original, '.naru/broker-1/second')])
  for (const pattern of ['sql-state/*/0/CURRENT', 'bucket/logs/*/*/*.segment'])
    await eventually(pattern, () => globSync(`.naru/${pattern}`, { cwd: original })[0])
  expect(await first.stop()).toBe(0)
  expect(filesWith(basename(root.path), original)).toEqual([])

  cpSync(original, copy, { recursive: true })
  const before = snapshotTree(original)
  const second = await startDev(copy, '--with', 'sql', '--no-console')
  expect(await second.run('consume orders -o start --exit --raw')).toContain('{"id":1}')
  await second.run('topic delete orders --yes')
  // The cordon of the other directory is still in force.
  const drain = ['broker', 'drain', '--host', 'host-1', join(copy, '.naru/broker-1/data')]
  expect((await hostedNaru(drain, { env: second.env })).stderr).toContain('no other log directory')
  expect(await second.stop()).toBe(0)
  expect(snapshotTree(original)).toEqual(before)
  expect(readdirSync(root.path).sort()).toEqual([basename(copy), basename(original)])
})

it('refuses a moved directory with an absolute log directory until that is made relative', async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'naru-relocation-'))
  using lease = await leasePorts(1)
  const [original, moved] = [join(root.path, 'original'), join(root.path, awkward('moved'))]
  const home = join(original, '.naru/broker-1')
  const config = `node.id=1\nlisteners=PLAINTEXT://localhost:${lease.basePort}\nlog.dirs=${home}/data\n`
  mkdirSync(home, { recursive: true })
  writeFileSync(join(home, 'server.properties'), config)
  const broker = startNaru(['start', '-c', join(home, 'server.properties')])
  await broker.until('broker-ready')
  await naru(['produce', 'orders', '-b', `localhost:${lease.basePort}`], { input: 'kept\n' })
  broker.child.kill('SIGTERM')
  await broker.exited

  renameSync(original, moved)
  const before = snapshotTree(root.path)
  const rejection = await naru(['dev', '-n', '3', '--tiered'], { env: { INIT_CWD: moved } })
  expect(rejection).toMatchObject({ code: 2, stderr: expect.stringContaining('UPGRADES.md') })
  expect(snapshotTree(root.path)).toEqual(before)

  editConfig(moved, (text) => `${text.replace(`${home}/data`, 'data')}naru.base.dir=.\n`)
  const dev = await startDev(moved, '--no-console')
  expect(await dev.run('consume orders -o start --exit')).toContain('kept')
  expect(await dev.stop()).toBe(0)
  expect(readdirSync(root.path)).toEqual([basename(moved)])
  expect(filesWith(basename(root.path), moved)).toEqual([])
})

it('keeps a copy out of the original cluster while that runs', async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'naru-relocation-'))
  using ports = await leasePorts(3)
  using otherPorts = await leasePorts(3)
  const [original, copy] = [join(root.path, 'original'), join(root.path, 'copy')]
  // The addresses of voters that were added later are only in the metadata.
  await (await startDev(original, '--no-console', '-n', '1', '--port', `${ports.basePort}`)).stop()
  const created = await startDev(original, '--no-console', '-n', '3')
  await created.run('produce orders', 'both\n')
  await created.stop()
  cpSync(original, copy, { recursive: true })

  // Whether a contact harms the original depends on a race, so first rule out any contact.
  let contacts = 0
  {
    await using decoys = new AsyncDisposableStack()
    for (const nodeId of [1, 2, 3]) {
      const decoy = net
        .createServer((socket) => socket.destroy())
        .on('connection', () => contacts++)
      const port = portsOf(nodeId, ports.basePort).internal
      await once(decoys.use(decoy).listen(port, 'localhost'), 'listening')
    }
    await (await startDev(copy, '--no-console', '--port', `${otherPorts.basePort}`)).stop()
  }
  expect(contacts).toBe(0)

  const first = await startDev(original, '--no-console')
  await first.run('produce orders', 'original\n')
  process.kill(first.pidOf(1), 'SIGKILL')
  await first.until('"event":"exited"')

  const refused = await naru(['dev'], { env: { INIT_CWD: copy } })
  expect(refused.stderr).toContain(`localhost:${ports.basePort + 1} is in use`)

  const second = await startDev(copy, '--no-console', '--port', `${otherPorts.basePort}`)
  await second.run('produce orders', 'copy\n')
  await second.run('topic create drafts')
  const consume = 'consume orders -o start --exit -f %v,'
  expect(await second.run(consume)).toBe('both,copy,')
  expect(await first.run(consume)).toBe('both,original,')
  expect(await first.run('topic list --format name')).toBe('orders\n')
  expect(await first.run('broker list')).not.toContain(`:${otherPorts.basePort}`)
  expect([await second.stop(), await first.stop()]).toEqual([0, 0])
})
