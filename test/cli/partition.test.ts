// End-to-end tests of `naru partition` and `naru topic describe` against three brokers, including
// broker failures.
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { useCommandHost } from '../support/command-host/index.ts'
import { eventually } from '../support/eventually.ts'
import { isInstalled } from '../support/installed.ts'
import { type CommandResult, startNaruOnTerminal } from '../support/naru.ts'
import { create, newTopic } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'

const hostedNaru = useCommandHost()

let cluster: TestCluster

beforeAll(async () => {
  // The tests name the leaders, so a saturated machine must not move them.
  cluster = await TestCluster.prepare({ settings: { 'broker.session.timeout.ms': '15000' } })
  await cluster.enableGrpc()
  await cluster.startAll()
  await createAssignedTopic('orders', [
    [1, 2, 3],
    [2, 3, 1],
  ])
})

afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]()
})

async function createAssignedTopic(
  name: string,
  replicas: readonly number[][],
  configs: Record<string, string> = {},
): Promise<void> {
  const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
  const topic = newTopic(name, { numPartitions: -1, replicationFactor: -1, assignments, configs })
  const response = await cluster.active[0]?.request(apis.createTopics, 7, create([topic]))
  expect(response?.topics[0]?.errorCode).toBe(0)
}

const env = () => ({ NARU_BOOTSTRAP: cluster.active.map(({ bootstrap }) => bootstrap).join(',') })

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

const partition = (...args: readonly string[]) => ok('partition', ...args)
const itemsOf = async (...args: readonly string[]) => {
  return (await documentOf('partition', ...args)).items
}

/** Returns the names of the partitions that match the filters. */
async function listNames(...filters: readonly string[]): Promise<string[]> {
  return (await partition('list', ...filters, '--format', 'name')).split('\n').slice(0, -1)
}

/** Kills a broker and waits until it is fenced. */
async function killAndAwaitFencing(id: number): Promise<void> {
  await cluster.broker(id).kill()
  await eventually(`broker ${id} is fenced`, async () => {
    const brokers = (await documentOf('broker', 'list')).items
    return (
      brokers.find((broker: { id: number }) => broker.id === id)?.state === 'fenced' || undefined
    )
  })
}

describe('with all brokers', () => {
  it('list shows leader, replicas and state, and combines filters', async () => {
    expect(await partition('list')).toBe(
      [
        'TOPIC   PARTITION  LEADER  REPLICAS  ISR    ELR  STATE',
        'orders          0       1  1,2,3     1,2,3  -    -',
        'orders          1       2  2,3,1     2,3,1  -    -',
        '',
      ].join('\n'),
    )
    expect(await itemsOf('list', '--topic', 'orders', '--leader', '2')).toEqual([
      {
        topic: 'orders',
        partition: 1,
        leader: 2,
        leaderEpoch: 0,
        minIsr: 2,
        replicas: [2, 3, 1],
        isr: [2, 3, 1],
        elr: [],
        lastKnownElr: [],
        damaged: null,
        offline: [],
        state: [],
        adding: [],
        removing: [],
      },
    ])
    expect(await listNames('--under-replicated')).toEqual([])
    const unknown = await run('partition', 'list', '--topic', 'odrers')
    expect(unknown).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Did you mean orders?'),
    })
  })

  it('describe shows each replica', async () => {
    expect(await partition('describe', 'orders:0')).toBe(
      [
        'orders:0 · leader 1 · epoch 0 · 3 of 3 in sync, min ISR 2 · offsets 0 to 0',
        '',
        'BROKER  ROLE     ONLINE  MOVE',
        '     1  leader   yes     -',
        '     2  in-sync  yes     -',
        '     3  in-sync  yes     -',
        '',
      ].join('\n'),
    )
    const [item] = await itemsOf('describe', 'orders/1')
    expect(item).toMatchObject({ topic: 'orders', partition: 1, leader: 2, start: '0', end: '0' })
    expect(item.replicas).toHaveLength(3)
  })

  it('why explains the leader and the ISR', async () => {
    const text = await partition('why', 'orders:0')
    expect(text).toContain('orders:0 · leader 1 · epoch 0\n')
    expect(text).toContain('Broker 1 is the leader and the preferred replica (first of 1, 2, 3)')
    const [item] = await itemsOf('why', 'orders:0')
    expect(item).toMatchObject({ leader: 1, minIsr: 2, lastElection: null, lastIsrChange: null })
    expect(item.replicas[1]).toMatchObject({ broker: 2, state: 'in-sync', reason: 'in sync' })
  })

  it('move reorders the replicas, and elect picks the new preferred leader', async () => {
    const plan = ['move', 'orders:0', '--to', '3,1,2']
    expect(await partition(...plan, '--dry-run')).toBe(
      'would reassign orders:0 from 1, 2, 3 to 3, 1, 2; no data to copy\n',
    )
    expect(await documentOf('partition', ...plan)).toMatchObject({
      applied: true,
      items: [{ before: [1, 2, 3], after: [3, 1, 2], adding: [], removing: [] }],
    })
    expect((await itemsOf('list', '--topic', 'orders'))[0]).toMatchObject({ leader: 1, state: [] })
    expect(await partition('elect', '--all', '--dry-run')).toBe(
      'would run preferred leader election for 1 partition\n  orders:0, current leader 1\n',
    )
    expect(await partition('elect', 'orders:0', 'orders:1')).toBe(
      '✓ orders:0: elected leader 3, previously 1\n  orders:1: election not needed, leader 2\n',
    )
    expect(await partition('elect', '--all')).toBe('no partition needs an election\n')
    const [explanation] = await itemsOf('why', 'orders:0')
    expect(explanation.lastElection).toMatchObject({
      leader: 3,
      previous: 1,
      cause: 'electLeaders',
    })
    expect(Math.abs(Date.parse(explanation.lastElection.time) - Date.now())).toBeLessThan(60_000)
  })

  it('rejects invalid reassignments and unknown partitions', async () => {
    const unknownBroker = await run('partition', 'move', 'orders:0', '--to', '1,9')
    expect(unknownBroker.code).toBe(1)
    expect(unknownBroker.stderr).toContain(
      'Broker 9 is not registered (INVALID_REPLICA_ASSIGNMENT, 39)',
    )
    for (const flags of [[], ['--dry-run']]) {
      const notReassigning = await run('partition', 'move', 'orders:0', '--cancel', ...flags)
      expect(notReassigning.stderr).toContain('(NO_REASSIGNMENT_IN_PROGRESS, 85)')
    }
    const unknown = await run('partition', 'why', 'orders:7')
    expect(unknown).toMatchObject({ code: 1, stderr: expect.stringContaining('partitions 0 to 1') })
  })
})

describe('with one broker down', () => {
  beforeAll(async () => {
    await createAssignedTopic('sales', [[1, 2]])
    await createAssignedTopic('alone', [[3]])
    await killAndAwaitFencing(3)
  })

  it('list filters unhealthy partitions', async () => {
    expect(await listNames('--under-replicated')).toEqual(['alone:0', 'orders:0', 'orders:1'])
    expect(await listNames('--offline')).toEqual(['alone:0'])
    expect(await listNames('--under-min-isr')).toEqual(['alone:0'])
    expect(await listNames('--under-replicated', '--leader', '2')).toEqual(['orders:1'])
    const rows = JSON.parse(await ok('topic', 'describe', 'alone', '--format', 'json')).items[0]
    expect(rows.partitions[0]).toMatchObject({
      leader: null,
      isr: [],
      elr: [3],
      state: ['offline', 'under-min-isr', 'under-replicated'],
    })
  })

  it('why reports the fenced broker and the last election', async () => {
    const text = await partition('why', 'orders:0')
    expect(text).toContain(
      'instead of the preferred leader 3, which is out of sync; its broker is fenced',
    )
    expect(text).toContain('The last election changed the leader from 3 to 1')
    expect(text).toContain('last changed when broker 3 left')
    expect(await partition('why', 'alone:0')).toContain(
      'has no leader: no ELR member is available (broker 3)',
    )
  })

  it('a reassignment to the dead broker stays in progress until cancelled', async () => {
    expect(await partition('move', 'sales:0', '--to', '3,2')).toBe(
      '✓ reassigning sales:0 to 3, 2\n  `naru partition describe sales:0` shows the progress\n',
    )
    expect(await listNames('--moving')).toEqual(['sales:0'])
    const text = await partition('describe', 'sales:0')
    expect(text).toContain('2 of 3 in sync, min ISR 2')
    expect(text).toContain('reassignment: 0 of 1 new replicas in sync, removing 1\n')
    expect(text).toContain('     3  out-of-sync  no      adding\n')
    expect(text).toContain('     1  leader       yes     removing\n')
    expect(await partition('move', 'sales:0', '--cancel', '--dry-run')).toContain('would cancel')
    expect(await partition('move', 'sales:0', '--cancel')).toBe(
      '✓ cancelled reassignment of sales:0, replicas 2, 1\n',
    )
    expect(await listNames('--moving')).toEqual([])
  })

  it('a failed election reports the reason and exits with 1', async () => {
    const preferred = await run('partition', 'elect', 'orders:0', 'orders:1')
    expect(preferred.code).toBe(1)
    expect(preferred.stderr).toContain('(PREFERRED_LEADER_NOT_AVAILABLE, 80)')
    expect(preferred.stderr).toContain('hint: `naru partition why orders:0` explains')
    const args = ['partition', 'elect', 'alone:0', '--unclean'] as const
    const unconfirmed = await run(...args)
    expect(unconfirmed).toMatchObject({ code: 5, stderr: expect.stringContaining('Add --yes') })
    const rejected = await run(...args, '--yes', '--format', 'json')
    expect(rejected.code).toBe(1)
    expect(JSON.parse(rejected.stdout)).toMatchObject({
      items: [{ topic: 'alone', result: 'failed', reason: 'ELIGIBLE_LEADERS_NOT_AVAILABLE' }],
      errors: [{ code: 'KAFKA-83' }],
    })
  })
})

it.skipIf(!isInstalled('script'))(
  'an unclean election requires typing the partition name and is reported by why',
  async () => {
    await cluster.startAll()
    await createAssignedTopic('risky', [[3, 1]], { 'min.insync.replicas': '1' })
    // Broker 1 leaves the ISR before the last in-sync replica dies.
    await killAndAwaitFencing(1)
    await cluster.broker(3).kill()
    await cluster.broker(1).start()
    await eventually('the partition is leaderless and broker 1 is online', async () => {
      const [result] = await itemsOf('list', '--topic', 'risky')
      return (result.leader === null && !result.offline.includes(1)) || undefined
    })
    expect(await partition('why', 'risky:0')).toContain(
      'has no leader: no ELR member is available (broker 3)',
    )
    const { child, exited, until } = startNaruOnTerminal(
      ['partition', 'elect', 'risky:0', '--unclean'],
      {
        env: env(),
      },
    )
    await until('Type the name of the partition')
    child.stdin.write('risky:0\n')
    const { code, stdout } = await exited
    expect(stdout).toContain('which may lose acknowledged records')
    expect(stdout).toContain('risky:0: elected leader 1, previously none')
    expect(code).toBe(0)
    expect(await partition('why', 'risky:0')).toContain(
      'uncleanly: acknowledged records may be lost',
    )
  },
)

describe('usage', () => {
  it.each([
    [['describe', 'orders'], 'Partition must be TOPIC:NUMBER'],
    [['why', 'orders:x'], 'Partition must be TOPIC:NUMBER'],
    [['elect'], 'Specify either partitions or --all'],
    [['elect', 'orders:0', '--all'], 'but not both'],
    [['move', 'orders:0'], 'Specify either --to or --cancel'],
    [['move', 'orders:0', '--to', '1', '--cancel'], 'but not both'],
    [['move', 'orders:0', '--to', '1,1'], '--to has a duplicate broker id'],
    [['move', 'orders:0', '--to', '1,x'], '--to must be an integer'],
    [['list', '--leader', '-1'], '--leader must be an integer'],
  ])('rejects %j', async (args, message) => {
    const { code, stdout, stderr } = await hostedNaru(['partition', ...args])
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' })
    expect(stderr).toContain(message)
  })

  it.each([
    ['list', 'lastKnownElr'],
    ['describe', 'replicas[].role'],
    ['why', 'replicas[].reason'],
    ['elect', 'result'],
    ['move', 'removing'],
  ])('help of %s is printed without a cluster', async (command, field) => {
    const { code, stdout } = await hostedNaru(['partition', command, '--format', 'help'])
    expect(code).toBe(0)
    expect(stdout).toMatch(new RegExp(`^${RegExp.escape(field)} `, 'm'))
  })
})
