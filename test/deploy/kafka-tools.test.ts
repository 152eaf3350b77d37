// The scripts and the variables of the development image, without Docker. Kafka's own tools are the
// reference for the output.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { useAdminTools } from '../support/admin-tools.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { snapshotTree, writeFileWithParents } from '../support/file-tree.ts'
import { type GroupMember, kafkajs } from '../support/group-member.ts'
import { hasJavaTools, javaTool } from '../support/java-tools.ts'
import { type NaruOptions, naru, startNaru } from '../support/naru.ts'
import { reservePort, reservePorts } from '../support/reserved-ports.ts'

const scratch = mkdtempSync(join(tmpdir(), 'naru-kafka-tools-'))
afterAll(() => rmSync(scratch, { recursive: true, force: true }))

const tool = (line: string, options?: NaruOptions) =>
  naru(['kafka-tool', ...line.split(' ')], options)

describe('with a broker', () => {
  let broker: BrokerProcess
  const call = (line: string, options?: NaruOptions) =>
    tool(`${line} --bootstrap-server ${broker.bootstrap}`, options)
  const succeeds = async (line: string, options?: NaruOptions) => {
    const { code, stdout, stderr } = await call(line, options)
    expect(code, stdout + stderr).toBe(0)
    return stdout
  }

  beforeAll(async () => {
    broker = await BrokerProcess.start([
      'naru.cluster.id=shop',
      'naru.startup.topics=users:2:1:compact',
      'group.initial.rebalance.delay.ms=0',
    ])
  })
  afterAll(() => broker[Symbol.asyncDispose]())

  it('kafka-topics creates, alters and deletes a topic', async () => {
    await using client = await connect(broker.bootstrap)
    const create = 'kafka-topics --create --topic orders --partitions 2 --config retention.ms=5000'
    expect(await succeeds(create)).toBe('Created topic orders.\n')
    expect(await succeeds(`${create} --if-not-exists`)).toBe('')
    expect(await call(create)).toMatchObject({
      code: 1,
      stdout: "Error while executing topic command : Topic 'orders' already exists.\n",
    })
    await succeeds('kafka-topics --alter --topic orders --partitions 3')
    await succeeds(
      'kafka-configs --alter --topic orders --add-config cleanup.policy=[compact,delete]',
    )
    expect((await client.admin.describeTopic('orders')).partitions).toHaveLength(3)
    const configs = await client.admin.describeTopicConfigs('orders')
    expect(configs.filter(({ source }) => source === 'topic').map(({ value }) => value)).toEqual([
      'compact,delete',
      '5000',
    ])
    await succeeds('kafka-topics --delete --topic ord.*')
    await succeeds('kafka-topics --delete --topic orders --if-exists')
    expect((await call('kafka-topics --describe --topic orders')).code).toBe(1)
  })

  it('the console consumer resumes after the last record that it has printed', async () => {
    await succeeds('kafka-console-producer --topic lines --property parse.key=true', {
      input: 'a\t1\nb\t2\n',
    })
    const consume =
      'kafka-console-consumer --topic lines --group g --from-beginning --max-messages 1'
    expect(await succeeds(consume)).toBe('1\n')
    expect(await succeeds(`${consume} --property print.key=true`)).toBe('b\t2\n')
    expect(await succeeds(`${consume} --timeout-ms 100`)).toBe('')
  })

  it('the console producer fails if a record is rejected', async () => {
    const { code, stderr } = await call('kafka-console-producer --topic users', {
      input: 'no key\n',
    })
    expect([code, stderr]).toEqual([1, expect.stringContaining('key')])
  })

  it('kafka-configs sets the password of a user', async () => {
    await succeeds(
      'kafka-configs --alter --entity-type users --entity-name ada --add-config SCRAM-SHA-512=[password=p]',
    )
    await using client = await connect(broker.bootstrap)
    expect((await client.admin.users.find('ada'))?.credentials).toMatchObject([
      { mechanism: 'SCRAM-SHA-512' },
    ])
  })

  it('cub kafka-ready counts the brokers', async () => {
    expect((await tool(`cub kafka-ready -b ${broker.bootstrap} 1 30`)).code).toBe(0)
    expect(await tool(`cub kafka-ready -b ${broker.bootstrap} 2 0`)).toMatchObject({
      code: 1,
      stderr: 'cub: Expected 2 brokers, got 1\n',
    })
  })

  /** What differs by design: see docs/reference/IMAGES.md. */
  const comparable = (output: string) =>
    output
      .replace(/\tElr: .*|, "endpoints": \[.*?\]|(?<=HighWatermark: +)\d+/g, '')
      .replace(/^.*UNSUPPORTED,?\n/gm, '')
      .replace(/,$/gm, '')

  it.runIf(hasJavaTools()).each([
    ['topics', '--list'],
    ['topics', '--describe --topic users'],
    ['configs', '--describe --entity-type topics --entity-name users'],
    ['broker-api-versions', ''],
    ['cluster', 'cluster-id'],
    ['consumer-groups', '--list'],
    ['metadata-quorum', 'describe --status'],
  ] as const)("kafka-%s %s prints what Kafka's tool prints", async (name, line) => {
    const [own, target] = [
      line.split(' ').filter(Boolean),
      ['--bootstrap-server', broker.bootstrap],
    ]
    const args = name === 'metadata-quorum' ? [...target, ...own] : [...own, ...target]
    const [actual, expected] = await Promise.all([
      naru(['kafka-tool', `kafka-${name}`, ...args]),
      javaTool(name, args),
    ])
    expect(comparable(actual.stdout)).toBe(comparable(expected))
  })
})

describe('kafka-consumer-groups', () => {
  const adminTool = useAdminTools()
  let broker: BrokerProcess
  let client: Client
  let member: GroupMember
  const call = (line: string) =>
    tool(`kafka-consumer-groups --bootstrap-server ${broker.bootstrap} ${line}`)
  const offsetsOf = async (groupId: string) =>
    (await client.admin.groups.offsets(groupId)).map(({ offset }) => Number(offset))
  const commit = (groupId: string) =>
    client.admin.groups.resetOffsets(groupId, { to: 4n, topics: [{ topic: 'events' }] })

  beforeAll(async () => {
    broker = await BrokerProcess.start([
      'naru.startup.topics=events:2:1,other:1:1',
      'group.initial.rebalance.delay.ms=0',
    ])
    client = await connect(broker.bootstrap)
    const producer = client.producer()
    // Offset N of each partition has the time of minute N of the previous hour.
    for (let minute = 0; minute < 10; minute++) {
      for (const partition of [0, 1]) {
        const timestamp = BigInt(hourMs + minute * 60_000)
        await producer.send({ topic: 'events', partition, value: 'v', timestamp })
      }
    }
    await commit('live')
    member = await kafkajs.join({ bootstrap: broker.bootstrap, group: 'live', topic: 'events' })
    await vi.waitFor(async () => expect(await offsetsOf('live')).toEqual([10, 10]), 60_000)
  })
  afterAll(async () => {
    await member.leave()
    await client[Symbol.asyncDispose]()
    await broker[Symbol.asyncDispose]()
  })

  const hourMs = Math.floor(Date.now() / 3_600_000 - 1) * 3_600_000
  const minuteSeven = new Date(hourMs + 7 * 60_000).toISOString()
  const reset = '--reset-offsets --group a-group-with-a-long-name'

  it
    .runIf(hasJavaTools())
    .each([
      '--describe --group live',
      '--describe --all-groups',
      '--describe --all-groups --members',
      '--describe --all-groups --state',
      `${reset} --all-topics --to-earliest --execute`,
      `${reset} --topic events:1 --topic other --to-latest --execute`,
      `${reset} --topic events --to-offset 99 --execute`,
      `${reset} --topic events --to-offset 2 --dry-run`,
      `${reset} --topic events --to-offset 2`,
      `${reset} --topic events --topic other --to-current --execute`,
      `${reset} --all-topics --shift-by -3 --execute`,
      `${reset} --all-topics --to-datetime MINUTE_SEVEN --execute`,
      `${reset} --all-topics --by-duration PT3H --execute`,
      '--reset-offsets --all-groups --all-topics --to-latest --execute',
      '--delete-offsets --group a-group-with-a-long-name --topic events:0',
      '--delete --group a-group-with-a-long-name',
    ])("%s has the output and the effect of Kafka's tool", async (template) => {
    const line = template.replace('MINUTE_SEVEN', minuteSeven)
    const groupId = 'a-group-with-a-long-name'
    const observe = async (action: () => Promise<string>) => {
      await commit(groupId)
      // Kafka's tool prints rows in the order of a hash table.
      const lines = (await action()).split('\n').map((text) => text.trimEnd())
      const offsets = await offsetsOf(groupId)
      await client.admin.groups.delete(groupId).catch(() => {})
      return { lines: lines.filter(Boolean).sort(), offsets }
    }
    const args = ['--bootstrap-server', broker.bootstrap, ...line.split(' ')]
    const expected = await observe(() => adminTool('consumer-groups', args))
    expect(await observe(async () => (await call(line)).stdout)).toEqual(expected)
  })

  it('succeeds in deleting a group and then its offsets, as repair scripts do', async () => {
    await commit('forwarder')
    expect((await call('--group forwarder --delete')).code).toBe(0)
    expect((await call('--group forwarder --topic events --delete-offsets')).code).toBe(0)
    expect(await offsetsOf('forwarder')).toEqual([])
  })

  it.each([
    ['--group live --all-topics --reset-offsets --to-earliest --execute', 'state is Stable'],
    ['--group live --delete', 'active members'],
    ['--group live --topic events --delete-offsets', 'GROUP_SUBSCRIBED_TO_TOPIC'],
    ['--group none --describe', 'does not exist'],
    ['--group idle --topic none --reset-offsets --to-latest', 'topic none does not exist'],
    ['--group idle --all-topics --reset-offsets --to-latest --dry-run --execute', 'at most one'],
    ['--group idle --all-topics --reset-offsets --from-file f', 'Unsupported option --from-file'],
    ['--group idle --topic events --delete', '--topic cannot be used with --delete'],
  ])('%s fails', async (line, reason) => {
    const { code, stdout, stderr } = await call(line)
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining(reason)])
    expect(await offsetsOf('live')).toEqual([10, 10])
  })

  it('leaves a queue alone', async () => {
    await client.admin.queues.seek('jobs', { to: 'earliest', topics: [{ topic: 'events' }] })
    expect((await call('--group jobs --delete')).stdout).toContain('got a share group')
    expect((await client.admin.groups.describe('jobs')).type).toBe('share')
  })
})

it.each(['kafka-topics --list', 'kafka-broker-api-versions'])(
  '%s fails without a broker',
  async (line) => {
    const config = join(scratch, 'client.properties')
    writeFileSync(config, 'default.api.timeout.ms=100')
    const address = `127.0.0.1:${await reservePort()}`
    const result = await tool(`${line} --bootstrap-server ${address} --command-config ${config}`)
    expect(result).toEqual({ code: 1, stdout: '', stderr: expect.stringContaining(address) })
  },
)

describe('kafka-server-start', () => {
  /** The variables of a container with its own data directory and /tmp. */
  async function container(variables: Record<string, string> = {}) {
    const directory = mkdtempSync(join(scratch, 'container-'))
    const bootstrap = `localhost:${await reservePort()}`
    const data = join(directory, 'data')
    const env = {
      TMPDIR: directory,
      KAFKA_LOG_DIRS: data,
      KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://${bootstrap}`,
      ...variables,
    }
    const start = (more: Record<string, string> = {}) => {
      const server = startNaru(['kafka-tool', 'kafka-server-start'], {
        env: { ...env, ...more },
        timeoutMs: 120_000,
      })
      const stop = async () => {
        server.child.kill('SIGKILL')
        await server.exited
      }
      onTestFinished(stop)
      return {
        ...server,
        stop,
        ready: () => server.until('Transitioning from RECOVERY to RUNNING'),
      }
    }
    return { bootstrap, data, env, start }
  }

  it('keeps the id of kafka-storage format, and rejects another CLUSTER_ID', async () => {
    const { bootstrap, data, env, start } = await container()
    const format = 'kafka-storage format -t first -c /dev/null'
    expect((await tool(format, { env })).code).toBe(0)
    // Like an init container, the tool starts before the broker.
    const waiting = tool(`kafka-cluster cluster-id --bootstrap-server ${bootstrap}`)
    const server = start()
    expect((await waiting).stdout).toBe('Cluster ID: first\n')
    await server.stop()
    const before = snapshotTree(data)
    expect((await tool(format, { env })).stderr).toContain('already formatted')
    expect((await start({ CLUSTER_ID: 'second' }).exited).stderr).toContain(
      'belongs to cluster first, but naru.cluster.id is second (environment variable CLUSTER_ID)',
    )
    expect(snapshotTree(data)).toEqual(before)
    await start({ CLUSTER_ID: 'first' }).ready()
  })

  it('keeps the generated id of a cluster that was created while CLUSTER_ID was ignored', async () => {
    const { bootstrap, start } = await container()
    const clusterId = () => tool(`kafka-cluster cluster-id --bootstrap-server ${bootstrap}`)
    const earlier = start()
    const { stdout } = await clusterId()
    await earlier.stop()
    await start({ CLUSTER_ID: 'shop' }).ready()
    expect(await clusterId()).toMatchObject({ code: 0, stdout })
  })

  it("starts broker 1 of a ZooKeeper setup, but leaves Kafka's data untouched", async () => {
    const { data, start } = await container({
      KAFKA_ZOOKEEPER_CONNECT: 'zk:2181',
      KAFKA_BROKER_ID: '1',
    })
    writeFileWithParents(join(data, 'meta.properties'), 'version=0\nbroker.id=1\ncluster.id=old\n')
    writeFileWithParents(join(data, 'orders-0/00000000000000000000.log'))
    const before = snapshotTree(data)
    expect((await start().exited).stderr).toContain('is a data directory of Apache Kafka')
    expect(snapshotTree(data)).toEqual(before)
    rmSync(data, { recursive: true })
    await start().ready()
  })

  it('does not form a separate cluster if the quorum variable is misspelled', async () => {
    const { start } = await container({
      KAFKA_NODE_ID: '2',
      KAFKA_CONTROLLER_QUORUM_VOTER: '1@a:9093,2@b:9093',
    })
    const roles = { KAFKA_PROCESS_ROLES: 'broker,controller' }
    expect((await start(roles).exited).stderr).toContain('no controller.quorum.voters')
    // A node that already is a cluster of its own keeps working.
    const existing = start()
    await existing.ready()
    await existing.stop()
    await start(roles).ready()
  })

  it('fails if a startup topic can never be created', async () => {
    const { start } = await container({ KAFKA_CREATE_TOPICS: 'orders:1:2' })
    const { stderr } = await start().exited
    expect(stderr).toMatch(/Cannot create topic orders.*environment variable KAFKA_CREATE_TOPICS/s)
  })

  it('creates a startup topic once enough brokers have joined', async () => {
    const [quorumPort, internalPort] = await reservePorts(2)
    const voters = {
      KAFKA_CONTROLLER_QUORUM_VOTERS: `1@localhost:${quorumPort}`,
      CLUSTER_ID: 'shop',
    }
    const first = await container({ ...voters, KAFKA_CREATE_TOPICS: 'orders:3:2' })
    await first.start().ready()
    const second = await container({
      ...voters,
      KAFKA_NODE_ID: '2',
      NARU_INTERNAL_LISTENERS: `localhost:${internalPort}`,
    })
    expect((await second.start({ CLUSTER_ID: 'other' }).exited).stderr).toContain(
      'belongs to cluster shop',
    )
    await second.start().ready()
    await using client = await connect(first.bootstrap)
    const { partitions } = await client.admin.describeTopic('orders')
    expect(partitions.map(({ replicas }) => replicas.length)).toEqual([2, 2, 2])
  })
})
