import { zeroTopicId } from '@naru/model'
import { beforeEach, describe, expect, it } from 'vitest'
import { directoryOfBroker, idOf, TestCluster } from '../testing/cluster.ts'
import type { ShutdownKind } from './registration.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3)
})

describe('broker registration', () => {
  it('uses its log index as the broker epoch and leaves the broker fenced', () => {
    cluster.start(4)
    expect(cluster.image.brokers.get(4)).toMatchObject({
      brokerEpoch: cluster.index,
      isFenced: true,
    })
  })

  it('is idempotent for the same incarnation', () => {
    const registration = cluster.registration(4)
    const command = { type: 'registerBroker', ...registration } as const
    const first = cluster.runOrThrow(command)
    expect(cluster.runOrThrow(command)).toEqual(first)
    expect(cluster.records).toEqual([])
  })

  it('replaces a fenced incarnation', () => {
    cluster.fence(1)
    cluster.start(1, { metadataDirectory: idOf(99), isPreviousUnresponsive: false })
    expect(cluster.image.brokers.get(1)?.brokerEpoch).toBe(cluster.index)
  })

  it('fences the previous incarnation on the same locked disk in the same batch (KAFKA-18106, KAFKA-19047)', () => {
    cluster.topic([1, 2, 3])
    cluster.start(1)
    expect(cluster.partition).toMatchObject({ leader: 2, isr: [2, 3] })
  })

  it.each([
    ['on another disk while the previous session is active', { metadataDirectory: idOf(99) }],
    [
      'on a cloned disk while the previous process sends heartbeats',
      { isPreviousUnresponsive: false },
    ],
  ])('is rejected %s', (_, changes) => {
    const registration = cluster.registration(1, changes)
    expect(cluster.errorOf({ type: 'registerBroker', ...registration })).toBe(
      'DUPLICATE_BROKER_REGISTRATION',
    )
    expect(cluster.image.brokers.get(1)?.isFenced).toBe(false)
  })

  it('sets the cluster id initially and rejects a mismatch afterwards', () => {
    expect(cluster.image.clusterId).toBe('c')
    const registration = cluster.registration(4, { clusterId: 'other' })
    expect(cluster.errorOf({ type: 'registerBroker', ...registration })).toBe(
      'INCONSISTENT_CLUSTER_ID',
    )
  })

  it.each([
    [
      'only an older level of a feature',
      [
        { name: 'metadata.version', min: 7, max: 28 },
        { name: 'naru.version', min: 1, max: 1 },
      ],
    ],
    ['no level of a feature', [{ name: 'metadata.version', min: 7, max: 31 }]],
  ])('is rejected if the broker supports %s (KIP-584)', (_, features) => {
    const registration = cluster.registration(4, { features })
    expect(cluster.errorOf({ type: 'registerBroker', ...registration })).toBe('UNSUPPORTED_VERSION')
  })
})

describe('previous shutdown', () => {
  /** Fences broker 2 into the ELR, then restarts and unfences it. */
  const restartAfter = (flush: string, shutdownKind: ShutdownKind, brokerEpoch?: bigint) => {
    cluster.topic([1, 2, 3], { 'naru.flush': flush })
    cluster.fence(3, 2, 1)
    expect(cluster.partition).toMatchObject({ isr: [], elr: [2, 1], leader: -1 })
    const changes = brokerEpoch === undefined ? { shutdownKind } : { shutdownKind, brokerEpoch }
    cluster.start(2, { directories: [cluster.directory(2, changes)] })
    cluster.unfence(2)
    return cluster.partition
  }

  it.each<[string, ShutdownKind]>([
    ['ack', 'clean'],
    ['ack', 'process-crash'],
    ['ack', 'os-crash'],
    ['async', 'clean'],
    ['async', 'process-crash'],
  ])('with flush %s, after %s: the replica is complete and may lead', (flush, shutdownKind) => {
    expect(restartAfter(flush, shutdownKind)).toMatchObject({ leader: 2, isr: [2], elr: [1] })
  })

  it('with flush async, after os-crash: the replica moves to the last known ELR', () => {
    const lossy = { leader: -1, isr: [], elr: [1], lastKnownElr: [2] }
    expect(restartAfter('async', 'os-crash')).toMatchObject(lossy)
  })

  it.each(['ack', 'async'])(
    'with flush %s, after unknown: the replica loses all eligibility',
    (flush) => {
      const ineligible = { leader: -1, isr: [], elr: [1], lastKnownElr: [] }
      expect(restartAfter(flush, 'unknown')).toMatchObject(ineligible)
    },
  )

  it('is not trusted if the disk has a different broker epoch (KIP-966)', () => {
    expect(restartAfter('ack', 'clean', 1n)).toMatchObject({ leader: -1, elr: [1] })
  })

  it('is not trusted for a new directory', () => {
    cluster.topic([2])
    cluster.start(2, { directories: [cluster.directory(2, { directoryId: idOf(88) })] })
    expect(cluster.partition).toMatchObject({ leader: -1, elr: [] })
  })

  it('is downgraded to os-crash for a directory that had failed', () => {
    cluster.topic([1, 2], { 'naru.flush': 'async' })
    cluster.fence(1)
    const directories = [directoryOfBroker(2)]
    cluster.runOrThrow({ type: 'reportOfflineDirectories', ...cluster.key(2), directories })
    expect(cluster.partition).toMatchObject({ leader: -1, isr: [], elr: [1, 2] })
    cluster.startAfter('process-crash', 2)
    expect(cluster.partition).toMatchObject({ elr: [1], lastKnownElr: [2] })
  })

  it('does not affect a replica that is no longer eligible', () => {
    cluster.topic([1, 2, 3])
    cluster.fence(1)
    cluster.startAfter('unknown', 1)
    expect(cluster.partition).toMatchObject({ leader: 2, isr: [2, 3], elr: [] })
  })
})

describe('fencing', () => {
  it('elects new leaders from the ISR and is idempotent', () => {
    cluster.topic([1, 2, 3])
    cluster.fence(1)
    expect(cluster.partition).toMatchObject({ leader: 2, isr: [2, 3], leaderEpoch: 1 })
    cluster.fence(1)
    expect(cluster.records).toEqual([])
  })

  it('rejects stale epochs and unregistered brokers', () => {
    const old = cluster.key(1)
    cluster.start(1)
    const commands = ['unfenceBroker', 'controlledShutdown'] as const
    for (const type of commands) {
      expect(cluster.errorOf({ type, ...old })).toBe('STALE_BROKER_EPOCH')
      expect(cluster.errorOf({ type, nodeId: 9, brokerEpoch: 1n })).toBe('BROKER_ID_NOT_REGISTERED')
    }
  })

  it('leaves the partition offline until an ELR member is unfenced', () => {
    cluster.topic([1, 2, 3])
    cluster.fence(1, 2, 3)
    cluster.unfence(1)
    expect(cluster.partition).toMatchObject({ leader: -1, elr: [2, 3] })
    cluster.unfence(3)
    expect(cluster.partition).toMatchObject({ leader: 3, isr: [3], elr: [2] })
  })
})

describe('a controlled shutdown', () => {
  const stop = (nodeId: number) =>
    cluster.runOrThrow({ type: 'controlledShutdown', ...cluster.key(nodeId) })

  it('transfers leadership within the ISR and removes the broker from every ISR', () => {
    cluster.topic([1, 2, 3])
    expect(stop(1)).toEqual({ remaining: 0, transferable: 0 })
    expect(cluster.partition).toMatchObject({ leader: 2, isr: [2, 3] })
    expect(cluster.image.brokers.get(1)).toMatchObject({ isFenced: false, isShuttingDown: true })
  })

  it('reports remaining leaderships and transfers them once a follower joins the ISR', () => {
    cluster.topic([1, 2], { 'min.insync.replicas': '1' })
    cluster.propose([1])
    expect(stop(1)).toEqual({ remaining: 1, transferable: 1 })
    expect(cluster.partition.leader).toBe(1)
    cluster.propose([1, 2])
    expect(cluster.partition).toMatchObject({ leader: 2, isr: [2] })
    expect(stop(1)).toEqual({ remaining: 0, transferable: 0 })
  })

  it('cannot transfer a partition with no other live replica', () => {
    cluster.topic([1])
    expect(stop(1)).toEqual({ remaining: 1, transferable: 0 })
  })
})

it('a directory failure removes only its own replicas from the ISR', () => {
  cluster.topic([1, 2, 3])
  const directories = [directoryOfBroker(1)]
  cluster.runOrThrow({ type: 'reportOfflineDirectories', ...cluster.key(1), directories })
  expect(cluster.partition).toMatchObject({ leader: 2, isr: [2, 3] })
  const others = { ...cluster.key(2), directories: [idOf(66)] }
  cluster.runOrThrow({ type: 'reportOfflineDirectories', ...others })
  expect(cluster.partition).toMatchObject({ leader: 2, isr: [2, 3] })
})

it('an unregistered broker loses eligibility and need not confirm deletions', () => {
  cluster.topic([1, 2, 3])
  cluster.fence(3, 2, 1)
  cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 1 })
  expect(cluster.partition).toMatchObject({ elr: [2], lastKnownElr: [] })
  cluster.runOrThrow({ type: 'deleteTopic', name: 'orders', topicId: zeroTopicId })
  const confirm = (nodeId: number) =>
    cluster.runOrThrow({
      type: 'confirmDeletion',
      nodeId,
      deletions: [{ topicId: idOf(1), partition: -1 }],
    })
  confirm(2)
  confirm(2)
  expect(cluster.image.deletedTopics.get(idOf(1))?.pendingBrokers).toEqual([3])
  confirm(3)
  expect(cluster.image.deletedTopics.size).toBe(0)
  expect(cluster.errorOf({ type: 'unregisterBroker', nodeId: 1 })).toBe('BROKER_ID_NOT_REGISTERED')
})

it('an unfenced broker cannot be unregistered', () => {
  cluster.topic([1])
  expect(cluster.errorOf({ type: 'unregisterBroker', nodeId: 1 })).toBe('INVALID_REQUEST')
  expect(cluster.partition).toMatchObject({ leader: 1, isr: [1] })
})

describe('a replica whose directory is missing', () => {
  const other = idOf(77)
  const register = (...directoryIds: string[]) =>
    cluster.start(2, {
      directories: directoryIds.map((directoryId) => ({
        directoryId,
        shutdownKind: 'unknown',
        brokerEpoch: -1n,
      })),
    })

  it('is reassigned to the replacement disk', () => {
    cluster.topic([1, 2, 3])
    cluster.fence(2)
    register(other)
    expect(cluster.partition.directories).toEqual([
      directoryOfBroker(1),
      other,
      directoryOfBroker(3),
    ])
    expect(cluster.partition).toMatchObject({ isr: [1, 3], replicas: [1, 2, 3] })
  })

  it('keeps its directory while the disk is offline and is reassigned once it is declared lost', () => {
    register(directoryOfBroker(2), other)
    cluster.unfence(2)
    cluster.topic([1, 2, 3])
    const { directories } = cluster.partition
    const missing = directories[1]
    cluster.runOrThrow({
      type: 'reportOfflineDirectories',
      ...cluster.key(2),
      directories: [missing as string],
    })
    register(directoryOfBroker(2), other)
    expect(cluster.partition.directories).toEqual(directories)
    register(...[directoryOfBroker(2), other].filter((id) => id !== missing))
    expect(cluster.partition.directories).not.toContain(missing)
  })
})
