// End-to-end tests of `naru group` and `naru consume -g` against three brokers.
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { useCommandHost } from '../support/command-host/index.ts'
import { eventually } from '../support/eventually.ts'
import { type CommandResult, startNaru } from '../support/naru.ts'
import { TestCluster } from '../support/test-cluster.ts'

const hostedNaru = useCommandHost()

let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await TestCluster.start()
  client = await connect(cluster.bootstrap)
  await client.admin.createTopic('orders', { partitions: 2 })
  await using producer = client.producer()
  for (const value of 'abc') await producer.send({ topic: 'orders', partition: 0, value })
  for (const value of 'de') await producer.send({ topic: 'orders', partition: 1, value })
})

afterAll(async () => {
  await client?.[Symbol.asyncDispose]()
  await cluster?.[Symbol.asyncDispose]()
})

const env = () => ({ NARU_BOOTSTRAP: cluster.bootstrap })

function run(...args: readonly string[]): Promise<CommandResult> {
  return hostedNaru(args, { env: env() })
}

async function ok(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args)
  expect({ args, code, stderr }).toEqual({ args, code: 0, stderr: '' })
  return stdout
}

async function documentOf(...args: readonly string[]) {
  return JSON.parse(await ok(...args, '--format', 'json'))
}

/** Returns a group's committed offsets by partition. */
async function committed(group: string): Promise<Record<string, number>> {
  const offsets = await client.admin.groups.offsets(group)
  return Object.fromEntries(offsets.map(({ partition, offset }) => [partition, Number(offset)]))
}

const values = (stdout: string) => stdout.split('\n').slice(0, -1).sort().join(' ')

it('consume -g resumes from the committed offsets', async () => {
  const first = await ok(
    'consume',
    'orders',
    '-g',
    'readers',
    '-o',
    'start',
    '-n',
    '2',
    '-f',
    '%v\\n',
  )
  const rest = await ok('consume', 'orders', '-g', 'readers', '-n', '3', '-f', '%v\\n')
  expect(values(first + rest)).toBe('a b c d e')
  expect(await committed('readers')).toEqual({ 0: 3, 1: 2 })
})

it('consume -g commits the printed records when interrupted', async () => {
  const args = ['consume', 'orders', '-g', 'stopped', '-o', 'start', '-f', '%v\\n']
  const reader = startNaru(args, { env: env() })
  await eventually('all records', () => reader.output.stdout.length === 10 || undefined)
  reader.child.kill('SIGINT')
  expect(await reader.exited).toEqual({ code: 0, stdout: expect.any(String), stderr: '' })
  expect(await committed('stopped')).toEqual({ 0: 3, 1: 2 })
})

it('consume -g balances partitions across members, and members lists them', async () => {
  const start = () => startNaru(['consume', 'orders', '-g', 'shared'], { env: env() })
  const readers = [start(), start()]
  const members = await eventually('two members with one partition each', async () => {
    const result = await client.admin.groups.describe('shared').catch(() => undefined)
    const isBalanced = result?.members.filter(({ assigned }) => assigned.length === 1).length === 2
    return isBalanced ? result?.members : undefined
  })
  const name = members[0]?.memberId ?? ''
  const [listed, groups, rejected, planned] = await Promise.all([
    documentOf('group', 'members', 'shared'),
    ok('group', 'list', '--format', 'tsv'),
    run('group', 'delete', 'shared', '--yes'),
    documentOf('group', 'kick', 'shared', name, '--dry-run'),
  ])
  const expectedMember = {
    client: 'naru-cli',
    instance: null,
    partitions: 1,
    subscribed: ['orders'],
  }
  expect(listed.items).toMatchObject([expectedMember, expectedMember])
  expect(groups).toContain('shared\tclassic\tStable\tconsumer')
  expect(rejected).toMatchObject({ code: 1, stderr: expect.stringContaining('NON_EMPTY_GROUP') })
  expect(rejected.stderr).toContain('the group has active members: naru-cli at')
  expect(planned).toMatchObject({ applied: false, items: [{ member: name }] })
  for (const reader of readers) reader.child.kill('SIGINT')
  for (const reader of readers) expect((await reader.exited).code).toBe(0)
})

it('kick removes a stopped static member', async () => {
  const consumer = client.consumer({ groupId: 'static', instanceId: 'gone' })
  for await (const _ of consumer.subscribe('orders', { autoOffsetReset: 'earliest' })) break
  expect((await client.admin.groups.describe('static')).members).toHaveLength(1)
  expect(await ok('group', 'kick', 'static', 'gone')).toBe('✓ removed 1 member of static\n')
  expect((await client.admin.groups.describe('static')).members).toEqual([])
})

it('describe and lag report consumer lag', async () => {
  await ok('group', 'seek', 'behind', '--to', 'earliest', '--topic', 'orders')
  const stdout = await ok('group', 'describe', 'behind')
  const [head = '', ...table] = stdout.split('\n')
  expect(head).toMatch(/^behind · classic group · Empty · 0 members · coordinator [123]$/)
  expect(table).toEqual([
    '',
    'TOPIC   PARTITION  COMMITTED  END  LAG  CLIENT  HOST',
    'orders          0          0    3    3  -       -',
    'orders          1          0    2    2  -       -',
    '',
  ])
  expect(await ok('group', 'lag', 'behind')).toBe(
    'GROUP   TOPIC   PARTITIONS  LAG\nbehind  orders           2    5\n',
  )
  const unknown = await run('group', 'describe', 'behidn')
  expect(unknown.code).toBe(1)
  expect(unknown.stderr).toContain('group behidn does not exist (GROUP_ID_NOT_FOUND, 69)')
  expect(unknown.stderr).toContain('hint: Did you mean behind?')
})

it('seek previews with --dry-run and then resets the offsets', async () => {
  const seek = (...args: readonly string[]) => ok('group', 'seek', 'billing', ...args)
  expect(await seek('--to', 'latest', '--topic', 'orders', '--dry-run')).toBe(
    'would reset offsets of billing\n  orders:0  - → 3\n  orders:1  - → 2\n',
  )
  expect((await run('group', 'describe', 'billing')).code).toBe(1)
  expect(await seek('--to', 'latest', '--topic', 'orders')).toBe(
    '✓ reset offsets of billing\n  orders:0  - → 3\n  orders:1  - → 2\n',
  )
  for (const [to, expected] of [
    ['-1', { 0: 2, 1: 1 }],
    ['-1h', { 0: 0, 1: 0 }],
    ['1', { 0: 1, 1: 1 }],
    ['2100-01-31T12:00:00Z', { 0: 3, 1: 2 }],
  ] as const) {
    await seek('--to', to)
    expect(await committed('billing'), to).toEqual(expected)
  }
  await seek('--to', 'earliest', '--topic', 'orders:1')
  expect(await committed('billing')).toEqual({ 0: 3, 1: 0 })
  const invalid = await run('group', 'seek', 'billing', '--to', 'soon')
  expect(invalid).toMatchObject({ code: 2, stderr: expect.stringContaining('got "soon"') })
  const empty = await run('group', 'seek', 'unknown', '--to', 'latest')
  expect(empty).toMatchObject({ code: 2, stderr: expect.stringContaining('--topic') })
})

it('delete-offsets and delete require confirmation', async () => {
  await ok('group', 'seek', 'old', '--to', 'latest', '--topic', 'orders')
  for (const args of [
    ['delete-offsets', 'old', 'orders:0'],
    ['delete', 'old'],
  ]) {
    expect((await run('group', ...args)).code).toBe(5)
    expect(await documentOf('group', ...args, '--dry-run')).toMatchObject({ applied: false })
  }
  expect(await ok('group', 'delete-offsets', 'old', 'orders:0', '--yes')).toBe(
    '✓ deleted the offsets of old in 1 partition\n',
  )
  expect(await committed('old')).toEqual({ 1: 2 })
  expect(await ok('group', 'delete', 'old', '--yes')).toBe(
    '✓ deleted old · offsets in 1 partition\n',
  )
  expect(await ok('group', 'list', '--format', 'name')).not.toContain('old\n')
})
