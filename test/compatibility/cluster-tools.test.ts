// Kafka's CLI tools against three broker processes. Any broker can serve cluster-wide requests.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { useAdminTools } from '../support/admin-tools.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { hasJavaTools } from '../support/java-tools.ts'
import { TestCluster } from '../support/test-cluster.ts'

const adminTool = useAdminTools()

describe.skipIf(!hasJavaTools())("Kafka's tools on three brokers", () => {
  let cluster: TestCluster
  let controller: ClusterBroker
  let other: ClusterBroker
  const bootstrapArgs = ({ bootstrap }: ClusterBroker) => ['--bootstrap-server', bootstrap]

  beforeAll(async () => {
    cluster = await TestCluster.start()
  })

  beforeEach(findLeader)

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]()
  })

  async function findLeader(): Promise<void> {
    controller = await cluster.controller()
    other = cluster.others(controller)[0] as ClusterBroker
  }

  /**
   * Retries `check` if the quorum leader changed during it, as can happen on a loaded machine. A
   * failure under a stable leader is final.
   */
  async function withStableLeader(check: () => Promise<void>): Promise<void> {
    for (let attempts = 0; ; attempts++) {
      await findLeader()
      const before = await cluster.quorumSeenBy(controller)
      try {
        await check()
        return
      } catch (error) {
        const after = await cluster.quorumSeenBy(await cluster.controller())
        if (after?.leaderEpoch === before?.leaderEpoch || attempts === 3) throw error
      }
    }
  }

  /** Followers lag while a metadata record is in flight, which can be at any moment. */
  async function describeQuorum(broker: ClusterBroker, flag: string): Promise<string[]> {
    const text = await adminTool('metadata-quorum', [...bootstrapArgs(broker), 'describe', flag])
    return text.trim().split('\n')
  }

  it('metadata-quorum: every broker reports the same three voters, leader and epoch', () =>
    withStableLeader(async () => {
      const quorum = await cluster.quorumSeenBy(controller)
      for (const broker of cluster.brokers) {
        const lines = await eventually('the followers have no lag', async () => {
          const status = Object.fromEntries(
            (await describeQuorum(broker, '--status')).map(splitLabel),
          )
          return status['MaxFollowerLag'] === '0' ? status : undefined
        })
        expect(lines).toMatchObject({
          ClusterId: expect.stringMatching(/^[\w-]{22}$/),
          LeaderId: String(controller.id),
          LeaderEpoch: String(quorum?.leaderEpoch),
          CurrentObservers: '[]',
        })
        expect(Number(lines['HighWatermark'])).toBeGreaterThan(0)
        const voters: { id: number; directoryId: string; endpoints: string[] }[] = JSON.parse(
          lines['CurrentVoters'] ?? '',
        )
        const expectedEndpoints = cluster.brokers.map(({ id, internalPort }) => {
          return [id, [`NARU.INTERNAL://127.0.0.1:${internalPort}`]]
        })
        expect(voters.map(({ id, endpoints }) => [id, endpoints]).sort()).toEqual(expectedEndpoints)
        expect(new Set(voters.map(({ directoryId }) => directoryId)).size).toBe(3)
      }
    }))

  it('metadata-quorum: reports the role and lag of each replica', () =>
    withStableLeader(async () => {
      const replicas = await eventually('the followers have no lag', async () => {
        const rows = (await describeQuorum(other, '--replication')).slice(1)
        const cells = rows.map((row) => row.trim().split(/\s+/))
        return cells.every(([, , , lag]) => lag === '0') ? cells : undefined
      })
      expect(replicas.map(([id, , , , , , role]) => `${id} ${role}`).sort()).toEqual(
        [1, 2, 3].map((id) => `${id} ${id === controller.id ? 'Leader' : 'Follower'}`),
      )
    }))

  it('metadata-quorum: removes and re-adds a voter', async () => {
    const quorum = await cluster.quorumSeenBy(controller)
    const voter = quorum?.currentVoters.find(({ replicaId }) => replicaId === other.id)
    const remove = (directoryId: string) => {
      const voterArgs = [
        '--controller-id',
        String(other.id),
        '--controller-directory-id',
        directoryId,
      ]
      return adminTool('metadata-quorum', [
        ...bootstrapArgs(other),
        'remove-controller',
        ...voterArgs,
      ])
    }
    await expect(remove('AAAAAAAAAAAAAAAAAAAAEA')).rejects.toThrow('VoterNotFoundException')
    await remove(voter?.replicaDirectoryId ?? '')
    await eventually('the removed voter is an observer', async () => {
      const status = await cluster.quorumSeenBy(controller)
      return status?.observers.some(({ replicaId }) => replicaId === other.id) || undefined
    })
    const add = ['--command-config', controllerFile(other), 'add-controller']
    await adminTool('metadata-quorum', [...bootstrapArgs(controller), ...add])
    const after = await cluster.quorumSeenBy(controller)
    expect(after?.currentVoters.map(({ replicaId }) => replicaId).sort()).toEqual([1, 2, 3])
    const duplicate = adminTool('metadata-quorum', [...bootstrapArgs(controller), ...add])
    await expect(duplicate).rejects.toThrow('DuplicateVoterException')
  })

  it('topics and configs work through a non-controller broker', async () => {
    const topic = ['--topic', 'created']
    const topics = (...args: string[]) =>
      adminTool('topics', [...bootstrapArgs(other), ...args, ...topic])
    await topics('--create', '--partitions', '3', '--replication-factor', '1')
    // A tool reads from any broker, which may not have the change yet.
    await expect
      .poll(() => adminTool('topics', [...bootstrapArgs(controller), '--describe', ...topic]))
      .toContain('PartitionCount: 3')
    await expect(topics('--create')).rejects.toThrow('TopicExistsException')
    const entity = ['--entity-type', 'topics', '--entity-name', 'created']
    const change = ['--alter', '--add-config', 'retention.ms=99000']
    await adminTool('configs', [...bootstrapArgs(other), ...entity, ...change])
    await expect
      .poll(() => adminTool('configs', [...bootstrapArgs(controller), ...entity, '--describe']))
      .toContain('retention.ms=99000')
    const brokers = ['--entity-type', 'brokers', '--entity-name', String(controller.id), '--all']
    // The tool sends DescribeConfigs to the broker that is being described.
    expect(
      await adminTool('configs', [...bootstrapArgs(other), ...brokers, '--describe']),
    ).toContain(`node.id=${controller.id}`)
  })

  it('broker-api-versions and cluster work against all brokers', async () => {
    const versions = await adminTool('broker-api-versions', bootstrapArgs(other))
    for (const { kafkaPort } of cluster.brokers) {
      expect(versions).toContain(`127.0.0.1:${kafkaPort} (id: `)
    }
    expect(versions).not.toContain('ERROR')
    const ids = await Promise.all(
      cluster.brokers.map((broker) =>
        adminTool('cluster', ['cluster-id', ...bootstrapArgs(broker)]),
      ),
    )
    expect(new Set(ids).size).toBe(1)
    const unregister = ['unregister', ...bootstrapArgs(other), '--id', '9']
    await expect(adminTool('cluster', unregister)).rejects.toThrow('Broker 9 is not registered')
  })

  it('leader-election and reassign: execute, list, cancel and clear throttles', async () => {
    const election = (...args: string[]) =>
      adminTool('leader-election', [...bootstrapArgs(other), '--election-type', ...args])
    const assignment = (name: string, replicas: number[]) => {
      const file = join(cluster.directory, `${name}-${replicas}.json`)
      const partitions = [{ topic: name, partition: 0, replicas }]
      writeFileSync(file, JSON.stringify({ version: 1, partitions }))
      return ['--reassignment-json-file', file]
    }
    const reassign = (...args: string[]) =>
      adminTool('reassign', [...bootstrapArgs(other), ...args])
    const topics = (...args: string[]) => adminTool('topics', [...bootstrapArgs(other), ...args])
    await topics('--create', '--topic', 'spread', '--replica-assignment', '1:2:3')
    for (const broker of cluster.brokers)
      await expect
        .poll(() => cluster.topicsSeenBy(broker))
        .toContainEqual(expect.objectContaining({ name: 'spread' }))
    const swap = assignment('spread', [2, 1, 3])
    const partitionArgs = ['--topic', 'spread', '--partition', '0'] as const
    expect(await election('preferred', ...partitionArgs)).toContain('Valid replica already elected')
    expect(await reassign('--execute', ...swap)).toContain('Successfully started')
    await vi.waitFor(async () => {
      const verified = await reassign('--verify', ...swap)
      expect(verified).toContain('Reassignment of partition spread-0 is completed')
      expect(verified).toContain('Clearing topic-level throttles on topic spread')
    }, 20_000)
    const elected = await election('preferred', '--all-topic-partitions')
    expect(elected).toMatch(/Successfully completed leader election .* spread-0$/m)
    expect(await election('unclean', ...partitionArgs)).toContain('Valid replica already elected')

    // A reassignment to a dead broker stays in progress.
    await topics('--create', '--topic', 'pair', '--replica-assignment', '1:2')
    const [third] = cluster.brokers.filter((broker) => broker.id === 3) as [ClusterBroker]
    await third.kill()
    other = cluster.broker(2)
    const toDeadBroker = assignment('pair', [3, 2])
    // The tool would reject this reassignment, so send the request directly.
    const reassignment = { name: 'pair', partitions: [{ partitionIndex: 0, replicas: [3, 2] }] }
    const limits = { timeoutMs: 10_000, allowReplicationFactorChange: true }
    await other.request(apis.alterPartitionReassignments, 1, { ...limits, topics: [reassignment] })
    const inProgress = 'pair-0: replicas: 3,2,1. adding: 3. removing: 1.'
    await expect.poll(() => reassign('--list')).toContain(inProgress)
    expect(await reassign('--verify', ...toDeadBroker)).toContain('is still in progress')
    // Without --preserve-throttles the tool would wait to clear the dead broker's throttles.
    const cancelled = await reassign('--cancel', '--preserve-throttles', ...toDeadBroker)
    expect(cancelled).toContain('Successfully cancelled')
    await expect.poll(() => reassign('--list')).toContain('No partition reassignments found')
    const toUnknownBroker = assignment('pair', [9])
    await expect(reassign('--execute', ...toUnknownBroker)).rejects.toThrow('Unknown broker id 9')
    await third.start()
  })

  it('features: lists naru.version alongside metadata.version', async () => {
    const features = (...args: string[]) =>
      adminTool('features', [...bootstrapArgs(other), ...args])
    const output = await features('describe')
    expect(output).toMatch(/^Feature: metadata\.version .*FinalizedVersionLevel: 4\.2-IV1 /m)
    expect(output).toMatch(/^Feature: naru\.version .*FinalizedVersionLevel: 15\s/m)
    expect(output).toMatch(/^Feature: share\.version .*FinalizedVersionLevel: 2\s/m)
    // A release version includes unsupported features. As in Kafka, one unknown feature fails the
    // whole update.
    const release = features('upgrade', '--release-version', '4.3')
    await expect(release).rejects.toThrow('the controller does not support this feature')
    await features('upgrade', '--feature', 'metadata.version=30')
    await expect
      .poll(() => features('describe'))
      .toMatch(/metadata\.version.*FinalizedVersionLevel: 4\.3-IV0/)
  })
})

/**
 * Writes the Kafka-style controller config that add-controller reads. Its `log.dirs` points to the
 * broker's `meta.properties`.
 */
function controllerFile({ id, directory, dataDirectory, internalPort }: ClusterBroker): string {
  const listener = `INTERNAL://127.0.0.1:${internalPort}`
  const settings = [
    'process.roles=controller',
    `node.id=${id}`,
    'controller.listener.names=INTERNAL',
    `listeners=${listener}`,
    `advertised.listeners=${listener}`,
    `log.dirs=${dataDirectory}`,
  ]
  const file = join(directory, 'controller.properties')
  writeFileSync(file, settings.join('\n'))
  return file
}

/** Splits a line like `LeaderId: 2` into label and value. */
function splitLabel(line: string): [string, string] {
  const [label = '', ...rest] = line.split(':')
  return [label, rest.join(':').trim()]
}
