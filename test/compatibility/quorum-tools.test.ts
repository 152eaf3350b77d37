// Kafka's CLI tools against the quorum, broker and feature handlers, backed by a cluster model.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ReplicaStatus } from '@naru/admin'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { useAdminTools } from '../support/admin-tools.ts'
import { FakeCluster } from '../support/fake-cluster.ts'
import { hasJavaTools } from '../support/java-tools.ts'

const adminTool = useAdminTools()

const clusterId = 'X_hdXF_XQKmjkjpNGM9bCA'

function directoryOf(nodeId: number): string {
  return Buffer.alloc(16, nodeId).toString('base64url')
}

function replica(nodeId: number, logEndOffset: bigint): ReplicaStatus {
  const nowMs = Date.now()
  const times = { lastFetchMs: nowMs, lastCaughtUpMs: nowMs }
  return { nodeId, directoryId: directoryOf(nodeId), logEndOffset, ...times }
}

describe.skipIf(!hasJavaTools())("Kafka's tools", () => {
  const model = new FakeCluster(clusterId, {
    leaderId: 2,
    leaderEpoch: 5,
    highWatermark: 98n,
    voters: [replica(2, 100n), replica(1, 100n), replica(3, 60n)],
    observers: [{ ...replica(4, -1n), lastFetchMs: -1, lastCaughtUpMs: -1 }],
    // Kafka's tool must skip this extension.
    impairedVoters: [{ nodeId: 5, directoryId: replica(5, -1n).directoryId, reason: 'pending' }],
    soleRoles: [{ nodeId: 1, role: 'controller' }],
    nodes: [{ nodeId: 1, endpoints: [{ listener: 'INTERNAL', host: 'localhost', port: 9291 }] }],
  })
  let bootstrapArgs: string[]
  let tempDirectory: string

  beforeAll(async () => {
    tempDirectory = mkdtempSync(join(tmpdir(), 'naru-tools-'))
    model.image.features.set('metadata.version', 30)
    const brokers = [1, 2, 3].map((nodeId) => ({ nodeId, isFenced: nodeId === 3 }))
    bootstrapArgs = ['--bootstrap-server', await model.start(brokers)]
  })

  afterAll(async () => {
    await model[Symbol.asyncDispose]()
    rmSync(tempDirectory, { recursive: true, force: true })
  })

  it('metadata-quorum shows the status', async () => {
    const text = await adminTool('metadata-quorum', [...bootstrapArgs, 'describe', '--status'])
    const lines = new Map(text.trim().split('\n').map(splitLabel))
    expect(Object.fromEntries(lines)).toMatchObject({
      ClusterId: clusterId,
      LeaderId: '2',
      LeaderEpoch: '5',
      HighWatermark: '98',
      MaxFollowerLag: '40',
    })
    const voters = JSON.parse(lines.get('CurrentVoters') ?? '')
    expect(voters).toContainEqual({
      id: 1,
      directoryId: directoryOf(1),
      endpoints: ['INTERNAL://localhost:9291'],
    })
    expect(voters).toHaveLength(3)
    expect(lines.get('CurrentObservers')).toContain(`"directoryId": "${directoryOf(4)}"`)
  })

  it('metadata-quorum shows the log end offset and lag of each replica', async () => {
    const text = await adminTool('metadata-quorum', [...bootstrapArgs, 'describe', '--replication'])
    const rows = text.trim().split('\n').slice(1)
    const cells = rows.map((row) => row.split(/\s+/).filter((cell) => cell !== ''))
    expect(cells.map(([id, , end, lag, , , role]) => [id, end, lag, role])).toEqual([
      ['2', '100', '0', 'Leader'],
      ['1', '100', '0', 'Follower'],
      ['3', '60', '40', 'Follower'],
      ['4', '-1', '101', 'Observer'],
    ])
  })

  it('metadata-quorum removes a controller and adds one', async () => {
    const remove = (nodeId: number, directoryId: string) => {
      const voterArgs = [
        '--controller-id',
        String(nodeId),
        '--controller-directory-id',
        directoryId,
      ]
      return adminTool('metadata-quorum', [...bootstrapArgs, 'remove-controller', ...voterArgs])
    }
    await expect(remove(3, directoryOf(9))).rejects.toThrow('VoterNotFoundException')
    await remove(3, directoryOf(3))
    expect(model.status.voters.map(({ nodeId }) => nodeId)).toEqual([2, 1])
    const add = [...bootstrapArgs, '--command-config', controllerFile(4), 'add-controller']
    await adminTool('metadata-quorum', add)
    expect(model.status.voters.map(({ nodeId }) => nodeId)).toEqual([2, 1, 4])
    await expect(adminTool('metadata-quorum', add)).rejects.toThrow('DuplicateVoterException')
  })

  /** The tool reads the controller's identity from its config and `meta.properties`. */
  function controllerFile(nodeId: number): string {
    const directory = join(tempDirectory, String(nodeId))
    mkdirSync(directory, { recursive: true })
    const identity = [`node.id=${nodeId}`, `cluster.id=${clusterId}`, 'version=1']
    const lines = [...identity, `directory.id=${directoryOf(nodeId)}`]
    writeFileSync(join(directory, 'meta.properties'), lines.join('\n'))
    const listener = `INTERNAL://localhost:929${nodeId}`
    const settings = [
      'process.roles=controller',
      `node.id=${nodeId}`,
      'controller.listener.names=INTERNAL',
      `listeners=${listener}`,
      `advertised.listeners=${listener}`,
      `log.dirs=${directory}`,
    ]
    const file = join(tempDirectory, `${nodeId}.properties`)
    writeFileSync(file, settings.join('\n'))
    return file
  }

  it('cluster lists fenced brokers and unregisters one', async () => {
    const list = (...args: string[]) =>
      adminTool('cluster', ['list-endpoints', ...bootstrapArgs, ...args])
    expect(await list()).not.toContain(' fenced')
    expect(await list('--include-fenced-brokers')).toMatch(/^3 .* fenced +broker/m)
    const unregister = () => adminTool('cluster', ['unregister', ...bootstrapArgs, '--id', '3'])
    expect(await unregister()).toContain('Broker 3 is no longer registered')
    expect(model.image.brokers.has(3)).toBe(false)
    await expect(unregister()).rejects.toThrow('broker 3 is not registered')
  })

  it('features shows levels, upgrades and downgrades', async () => {
    const features = (...args: string[]) => adminTool('features', [...bootstrapArgs, ...args])
    expect(await features('describe')).toMatch(/metadata\.version.*FinalizedVersionLevel: 4\.3-IV0/)
    await features('upgrade', '--feature', 'metadata.version=31', '--dry-run')
    expect(model.updated).toEqual([])
    await features('upgrade', '--feature', 'metadata.version=31')
    await features('downgrade', '--feature', 'metadata.version=30')
    await features('downgrade', '--unsafe', '--feature', 'metadata.version=29')
    const feature = 'metadata.version'
    expect(model.updated).toEqual([
      { feature, level: 31, kind: 'upgrade' },
      { feature, level: 30, kind: 'safe-downgrade' },
      { feature, level: 29, kind: 'unsafe-downgrade' },
    ])
    const unknown = features('upgrade', '--feature', 'group.version=1')
    await expect(unknown).rejects.toThrow('group.version is not a supported feature')
  })
})

/** Splits a line like `LeaderId: 2` into label and value. */
function splitLabel(line: string): [string, string] {
  const [label = '', ...rest] = line.split(':')
  return [label, rest.join(':').trim()]
}
