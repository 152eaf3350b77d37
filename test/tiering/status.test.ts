// What operators see of tiered storage: its commands, health checks, metrics and the console.
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Client, connect } from '@naru/client'
import { webConsole } from '@naru/console'
import { fetchQuotaKey } from '@naru/model'
import { manifestCodec } from '@naru/remote-log'
import { startService } from '@naru/service-kit'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { audit, openBrowser } from '../support/console/browser.ts'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { httpAddress, valuesOf } from '../support/scraped-cluster.ts'
import { TestCluster } from '../support/test-cluster.ts'

const polling = { timeout: 90_000, interval: 100 }
const topic = 'history'
const recordCount = 40
const resources = new AsyncDisposableStack()
let cluster: TestCluster
let client: Client
let bucket: string

const status = () => client.admin.storage.status()
const states = async () => (await status()).partitions.map(({ state }) => state)
const metric = async (name: string) => (await valuesOf(cluster, name)).reduce((a, b) => a + b, 0)
const cli = (...args: string[]) =>
  naru([...args, '-b', cluster.broker(1).bootstrap, '--timeout=60s'])

async function cliJson(...args: string[]) {
  const { code, stdout } = await cli(...args, '--format=json')
  return { code, ...JSON.parse(stdout) }
}

async function write(count: number): Promise<void> {
  await using producer = client.producer({ compression: 'none' })
  for (let index = 0; index < count; index++)
    await producer.send({ topic, partition: 0, value: Buffer.alloc(5_000) })
}

/** The paths of the segments, in offset order. */
function segments(): string[] {
  const keys = readdirSync(join(bucket, 'logs'), { recursive: true, encoding: 'utf8' })
  return keys.flatMap((key) => (key.endsWith('.segment') ? [join(bucket, 'logs', key)] : [])).sort()
}

async function readAll(signal: AbortSignal): Promise<number> {
  const records = client.consume(topic, { from: 'earliest', untilEnd: true, signal })
  return (await Array.fromAsync(records)).length
}

beforeAll(async () => {
  const settings = {
    'remote.log.storage.system.enable': 'true',
    'naru.remote.storage.default.enable': 'true',
    'remote.log.manager.task.interval.ms': '50',
    'naru.remote.storage.segment.bytes': '20000',
    'naru.remote.upload.interval.ms': '1000',
    // A pause must not start a new leader epoch, which forgets the failures of reads.
    'broker.session.timeout.ms': '60000',
    'log.retention.check.interval.ms': '100',
  }
  cluster = resources.use(await TestCluster.prepare({ size: 3, settings }))
  bucket = mkdtempSync(join(cluster.directory, 'bucket-'))
  for (const broker of cluster.brokers) {
    broker.settings.set('naru.remote.storage.url', pathToFileURL(bucket).href)
    broker.settings.set('naru.http.listeners', `127.0.0.1:${await reservePorts(1)}`)
  }
  await cluster.enableGrpc()
  await cluster.startAll()
  client = resources.use(await connect(cluster.bootstrap))
  const configs = { 'local.retention.ms': '1' }
  await client.admin.createTopic(topic, { partitions: 3, replicas: 1, configs })
  await write(recordCount)
  const isUploaded = async () => {
    const { partitions, problems } = await status()
    return (problems.length === 0 && partitions[0]?.localStart === BigInt(recordCount)) || undefined
  }
  await eventually('all records have left the disk', isUploaded, polling.timeout)
})
afterAll(() => resources.disposeAsync())

it('the status, the metrics and the verification agree on an uploaded partition', async () => {
  const { code, healthy, items, requests } = await cliJson('storage', 'status', topic)
  expect({ code, healthy, count: items.length }).toEqual({ code: 0, healthy: true, count: 3 })
  const offsets = { logStart: '0', localStart: '40', uploadedEnd: '40', logEnd: '40' }
  expect(items[0]).toMatchObject({ ...offsets, localBytes: '0', lagBytes: '0', state: 'ok' })
  const remoteBytes = Number(items[0].remoteBytes)
  expect(remoteBytes).toBeGreaterThan(recordCount * 5_000)
  expect((await client.admin.storage.verify(topic, { deep: true }))[0]).toMatchObject({
    segments: segments().length,
    sizeBytes: BigInt(remoteBytes),
    findings: [],
  })
  for (const name of ['remotelogsizebytes', 'remotecopybytes_total'])
    await expect
      .poll(() => metric(`kafka_server_brokertopicmetrics_${name}`), polling)
      .toBe(remoteBytes)
  const puts = requests.find(({ request }: { request: string }) => request === 'PUT')
  expect(Number(puts.count)).toBeGreaterThan(segments().length)
  expect(Number(puts.bytes)).toBeGreaterThan(remoteBytes)
  expect(await metric('naru_remote_requests_total{kind="PUT"}')).toBeGreaterThanOrEqual(
    Number(puts.count),
  )
  const oldest = `kafka_topic_partition_oldest_offset{topic="${topic}",partition="0"}`
  expect(await valuesOf(cluster, oldest)).toEqual([0])
  await expect(client.admin.storage.status('absent')).rejects.toThrow('does not exist')
})

it('the status names a topic that has declined tiering', async () => {
  const configs = { 'remote.storage.enable': 'false' }
  await client.admin.createTopic('scratch', { partitions: 1, replicas: 3, configs })
  await expect
    .poll(async () => (await cli('storage', 'status')).stdout, polling)
    .toContain('Topics that a restore would bring back empty: scratch\n')
  await client.admin.deleteTopic('scratch')
})

it('a deleted and a corrupted object are reported until they are restored', async () => {
  const [, deleted = '', corrupted = ''] = segments()
  const originals = [deleted, corrupted].map((path) => [path, readFileSync(path)] as const)
  const stray = join(dirname(deleted), 'notes.txt')
  rmSync(deleted)
  writeFileSync(corrupted, readFileSync(corrupted).fill(1, 100, 101))
  writeFileSync(stray, '')
  const [shallow] = await client.admin.storage.verify()
  expect(shallow).toMatchObject({ missing: 1, corrupt: 0, unreferenced: 1 })
  const { code, stdout } = await cli('storage', 'verify', '--deep')
  expect(code).toBe(1)
  expect(stdout).toContain(`${deleted} is missing`)
  expect(stdout).toContain(`${corrupted} is corrupt`)
  expect(existsSync(stray)).toBe(true)

  await expect.poll(states, polling).toEqual(['missing', 'ok', 'ok'])
  const stop = new AbortController()
  const reading = readAll(stop.signal).catch(() => {})
  await expect.poll(() => metric('naru_remote_logs{state="missing"}'), polling).toBe(1)
  await expect.poll(() => metric('naru_remote_lost_reads_total'), polling).toBeGreaterThan(0)
  stop.abort()
  await reading

  for (const [path, bytes] of originals) writeFileSync(path, bytes)
  await expect.poll(() => readAll(new AbortController().signal), polling).toBe(recordCount)
  expect(await cliJson('storage', 'verify', '--deep')).toMatchObject({ code: 0, healthy: true })
  await expect.poll(states, polling).toEqual(['ok', 'ok', 'ok'])
})

it('a fetch quota delays a healthy reader until it is deleted', async () => {
  const setQuota = (value: string | undefined) =>
    client.admin.configs.alter({ kind: 'broker', name: '' }, { [fetchQuotaKey]: value })
  const throttled = () => metric('naru_remote_throttled_seconds_total{quota="fetch"}')
  const read = () => readAll(AbortSignal.timeout(polling.timeout))
  await setQuota('1')
  const reading = (async () => {
    while ((await throttled()) === 0) expect(await read()).toBe(recordCount)
  })()
  await expect.poll(throttled, polling).toBeGreaterThan(0)
  expect(await states()).toEqual(['ok', 'ok', 'ok'])
  await setQuota(undefined)
  await reading
})

it('a verification reports the records that an outdated manifest lacks', async () => {
  const manifest = join(dirname(segments()[0] as string), 'manifest')
  const outdated = readFileSync(manifest)
  await write(2)
  const localStart = async () => (await status()).partitions[0]?.localStart
  await expect.poll(localStart, polling).toBe(BigInt(recordCount + 2))
  const current = readFileSync(manifest)
  const put = (bytes: Buffer) => {
    writeFileSync(`${bucket}-manifest`, bytes)
    renameSync(`${bucket}-manifest`, manifest)
  }
  put(outdated)
  const { code, stdout } = await cli('storage', 'verify', topic)
  expect(code).toBe(1)
  expect(stdout).toContain(`it ends at offset ${recordCount}, but the leader's log starts at`)
  await expect.poll(states, polling).toEqual(['diverged', 'ok', 'ok'])
  // A diverged leader keeps claiming the manifest, and may overwrite the copy.
  const repair = async () => {
    const [state] = await states()
    // The state may be out of date, and a second copy would overwrite the leader's new claim.
    if (manifestCodec.decode(readFileSync(manifest)).endOffset <= recordCount) put(current)
    return state
  }
  await expect.poll(repair, polling).toBe('ok')
})

it('a repair skips a lost segment, and keeps the records around it', async () => {
  const offsetsOf = async () => {
    const signal = AbortSignal.timeout(polling.timeout)
    const records = client.consume(topic, { from: 'earliest', untilEnd: true, signal })
    return (await Array.fromAsync(records)).map(({ offset }) => offset)
  }
  expect((await cli('storage', 'repair', `${topic}:0`)).stderr).toContain('No object is known')
  const before = await offsetsOf()
  const [from = 0n, upTo = 0n] = segments().map((path) => BigInt(basename(path).slice(0, 20)))
  rmSync(segments()[1] as string)
  const range = `${from} to ${upTo - 1n}`
  const { stderr } = await cli('storage', 'repair', `${topic}:0`)
  expect(stderr).toContain(`giving up offsets ${range}: confirmation is required`)
  const { items } = await cliJson('storage', 'repair', `${topic}:0`, '--yes')
  expect(items).toMatchObject([{ objects: 1, skipped: [range] }])
  expect(await offsetsOf()).toEqual(before.filter((offset) => offset < from || offset >= upTo))
  expect(await cliJson('storage', 'verify', topic, '--deep')).toMatchObject({ healthy: true })
  await expect.poll(states, polling).toEqual(['ok', 'ok', 'ok'])
})

it('a verification finds a lost backup, which its leader then rewrites', async () => {
  const configs = { 'cleanup.policy': 'compact' }
  await client.admin.createTopic('prices', { partitions: 1, replicas: 1, configs })
  await using producer = client.producer()
  await producer.send({ topic: 'prices', key: Buffer.from('a'), value: Buffer.from('1') })
  const verify = () => client.admin.storage.verify('prices', { deep: true })
  await expect.poll(verify, polling).toMatchObject([{ segments: 1, findings: [] }])
  rmSync(join(bucket, 'backups', 'topics'), { recursive: true })
  expect(await verify()).toMatchObject([{ missing: 1 }])
  await expect.poll(verify, polling).toMatchObject([{ segments: 1, findings: [] }])
})

it('a verification finds an outdated backup, which its leader then updates', async () => {
  await using producer = client.producer()
  const verify = () => client.admin.storage.verify('prices')
  const { topicId } = await client.admin.describeTopic('prices')
  const manifest = join(bucket, 'backups', 'topics', topicId, '0', 'manifest')
  cpSync(manifest, `${bucket}-manifest`)
  await producer.send({ topic: 'prices', key: 'b', value: '2' })
  await expect.poll(verify, polling).toMatchObject([{ segments: 2, findings: [] }])
  renameSync(`${bucket}-manifest`, manifest)
  const reason = expect.stringContaining('ends at offset 1, but the leader has uploaded up to 2')
  await expect.poll(verify, polling).toMatchObject([{ missing: 1, findings: [{ reason }] }])
  await expect.poll(verify, polling).toMatchObject([{ segments: 2, findings: [] }])
})

it('a verification fails for an intact backup of other records', async () => {
  const configs = { 'cleanup.policy': 'compact' }
  await using producer = client.producer()
  const verify = (name: string) => client.admin.storage.verify(name, { deep: true })
  const backUp = async (name: string) => {
    await client.admin.createTopic(name, { partitions: 1, replicas: 1, configs })
    await producer.send({ topic: name, key: 'a', value: name })
    await expect.poll(() => verify(name), polling).toMatchObject([{ segments: 1 }])
    return join(bucket, 'backups', 'topics', (await client.admin.describeTopic(name)).topicId)
  }
  const [fees, taxes] = [await backUp('fees'), await backUp('taxes')]
  cpSync(taxes, fees, { recursive: true })
  await producer.send({ topic: 'fees', key: 'b', value: '2' })
  const problems = [expect.stringMatching(/^backups diverged on 1 broker/)]
  await expect.poll(status, polling).toMatchObject({ problems })
  const { code, stdout } = await cli('storage', 'verify', 'fees')
  expect(code).toBe(1)
  expect(stdout).toContain('has lost records that its backup has')
  await client.admin.deleteTopic('fees')
  await expect.poll(status, polling).toMatchObject({ problems: [] })
})

it('no health report is healthy during an outage of the store', async () => {
  const config = { 'bootstrap.servers': cluster.bootstrap, listeners: 'http://127.0.0.1:0' }
  // The trend topic would add its own backups to the reports of this test and later ones.
  await using service = await startService(webConsole(), {
    config: { ...config, 'history.topic': '' },
  })
  renameSync(bucket, `${bucket}-unmounted`)
  await write(2)
  // Idle partitions too.
  await expect.poll(states, polling).toEqual(Array(3).fill('misconfigured'))
  const problem = expect.stringContaining(`3 remote logs in state misconfigured (${topic}:0`)
  const [storage, health] = await Promise.all([
    cliJson('storage', 'status'),
    cliJson('cluster', 'health'),
  ])
  expect(storage).toMatchObject({ code: 10, problems: expect.arrayContaining([problem]) })
  expect(Number(storage.items[0].lagBytes)).toBeGreaterThan(10_000)
  expect(health.code).toBe(10)
  expect(health.items).toContainEqual({
    check: 'tiered-storage',
    status: 'failing',
    detail: problem,
  })
  const probe = await fetch(`http://${httpAddress(cluster.broker(2))}/healthz/cluster`)
  expect(probe.status).toBe(503)
  expect(await probe.json()).toMatchObject({ reasons: expect.arrayContaining([problem]) })
  await expect.poll(() => metric('naru_remote_store_failing'), polling).toBe(3)
  await expect.poll(() => metric('naru_remote_copy_lag_seconds'), polling).toBeGreaterThan(0)
  await expect(client.admin.storage.verify()).rejects.toThrow('the directory does not exist')

  await using browser = await openBrowser(service.url)
  const page = await browser.context.newPage()
  await page.goto(`/#/topics/${topic}?tab=storage`)
  const row = page.getByRole('row').filter({ hasText: 'Misconfigured' }).first()
  await expect
    .poll(() => row.innerText(), polling)
    .toMatch(/([\d.]+ KiB\s+){3}[\d.]+ (second|minute)/)
  await audit(page, 'topic-storage')
  expect(browser.problems).toEqual([])

  renameSync(`${bucket}-unmounted`, bucket)
  await expect.poll(status, polling).toMatchObject({ problems: [] })
})

it('the status is unhealthy while only the backup of the metadata fails', async () => {
  const backups = join(bucket, 'backups')
  const hasBackup = () => existsSync(join(backups, 'metadata'))
  await expect.poll(hasBackup, polling).toBe(true)
  writeFileSync(join(backups, 'metadata'), 'damaged')
  const problems = [expect.stringMatching(/^backups corrupt on 1 broker/)]
  await expect.poll(status, polling).toMatchObject({ problems })
  await expect.poll(() => metric('naru_backups_stale'), polling).toBe(1)
  expect((await client.admin.storage.verify()).at(-1)).toMatchObject({ topic: '', corrupt: 1 })
  rmSync(join(backups, 'metadata'))
  await expect.poll(status, polling).toMatchObject({ problems: [] })
})

it('a partition is unknown while its leader is down, and resumes unused after a restart', async () => {
  const { leader, partition } = (await status()).partitions.findLast((entry) => entry.leader !== 1)!
  await cluster.broker(leader).kill()
  const { code, items } = await cliJson('storage', 'status')
  expect(code).toBe(10)
  expect(items[partition]).toMatchObject({ state: 'unknown', remoteBytes: null })
  await cluster.startAll()
  await expect.poll(status, polling).toMatchObject({ problems: [] })
})

it('a restarted leader reports a partition that has lost all its objects', async () => {
  const prefix = dirname(segments()[0] as string)
  await cluster.broker((await status()).partitions[0]!.leader).kill()
  renameSync(prefix, `${bucket}-lost`)
  await cluster.startAll()
  await expect.poll(states, polling).toEqual(['missing', 'ok', 'ok'])
  // As during an outage, the leader does not know where the partition starts.
  const [described, deletion] = await Promise.all([
    cli('topic', 'describe', topic, '--format=json'),
    cli('topic', 'delete-records', topic, '--before=3', '--partition=0', '--dry-run'),
  ])
  expect(described.stdout).toMatch(/"start": ?null,\s*"end": ?"\d+"/)
  expect(deletion.stdout).toMatch(/up to 3 records.*unknown → 3/s)
  renameSync(`${bucket}-lost`, prefix)
  await expect.poll(status, polling).toMatchObject({ problems: [] })
})

it('a store that is lost for good is replaced, and receives the backups again', async () => {
  const url = pathToFileURL(bucket).href
  const configs = { 'cleanup.policy': 'compact' }
  await client.admin.createTopic('rates', { partitions: 1, configs })
  const { topicId } = await client.admin.describeTopic('rates')
  await client.producer().send({ topic: 'rates', key: 'a', value: '1' })
  const hasBackup = () => {
    const directory = join(bucket, 'backups', 'topics', topicId, '0')
    return existsSync(directory) && readdirSync(directory).some((key) => key.endsWith('.segment'))
  }
  await expect.poll(hasBackup, polling).toBe(true)
  renameSync(bucket, `${bucket}-lost`)
  await expect.poll(() => metric('naru_remote_store_failing'), polling).toBe(3)
  // A write that was in flight may have created the directory again.
  rmSync(bucket, { recursive: true, force: true })
  mkdirSync(bucket)
  await expect(client.admin.storage.replace(url)).rejects.toThrow(`Topic ${topic} is tiered`)
  const disabled = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
  await client.admin.alterTopicConfigs(topic, disabled)
  expect((await cli('storage', 'replace', url)).stderr).toContain('confirmation is required')
  expect(await cliJson('storage', 'replace', url, '--yes')).toMatchObject({ code: 0 })
  await client.admin.alterTopicConfigs(topic, { 'remote.storage.enable': 'true' })
  await write(1)
  await expect.poll(hasBackup, polling).toBe(true)
  const uploaded = { uploadedEnd: (await client.offsets(topic, 'latest')).get(0) }
  await expect.poll(status, polling).toMatchObject({ problems: [], partitions: [uploaded, {}, {}] })
})

it('a verification names a lost shared object, whose broker then replaces it', async () => {
  await client.admin.createTopic('quiet', { partitions: 6, replicas: 1 })
  await using producer = client.producer()
  const directory = join(bucket, 'shared')
  const objects = () => (existsSync(directory) ? readdirSync(directory) : [])
  const known = objects()
  const name = await eventually('a shared object is uploaded', async () => {
    const records = [0, 1, 2, 3, 4, 5].map((partition) => ({ partition, value: 'a' }))
    await Promise.all(records.map((record) => producer.send({ topic: 'quiet', ...record })))
    return objects().find((it) => !known.includes(it) && it.endsWith('.runs'))
  })
  rmSync(join(directory, name))
  const findings = async () => (await client.admin.storage.verify()).at(-1)?.findings
  const missing = expect.objectContaining({ kind: 'missing', key: `shared/${name}` })
  await expect.poll(findings, polling).toContainEqual(missing)
  await expect.poll(findings, polling).toEqual([])
})
