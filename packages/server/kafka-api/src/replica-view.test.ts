import { directoryOfBroker, TestCluster } from '@naru/metadata/testing'
import { beforeEach, expect, it } from 'vitest'
import type { Ports } from './ports.ts'
import { replicaView } from './replica-view.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3)
  cluster.topic([1, 2, 3])
})

/** The partition as seen by broker 1. */
function view({ isLocalOnline = true, listener = 'PLAINTEXT' } = {}) {
  const partitions = { get: () => ({ isOnline: isLocalOnline }) } as unknown as Ports['partitions']
  const metadata = { image: cluster.image } as Ports['metadata']
  return replicaView('orders', cluster.partition, { nodeId: 1, metadata, partitions, listener })
}

it('reports no offline replicas in a healthy cluster', () => {
  expect(view()).toEqual({ errorCode: 0, leaderId: 1, offlineReplicas: [] })
})

it('reports replicas on fenced or unregistered brokers as offline', () => {
  cluster.fence(2, 3)
  cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 3 })
  expect(view()).toEqual({ errorCode: 0, leaderId: 1, offlineReplicas: [2, 3] })
})

it('reports replicas in failed local and remote log directories as offline', () => {
  const directories = [directoryOfBroker(2)]
  cluster.runOrThrow({ type: 'reportOfflineDirectories', ...cluster.key(2), directories })
  expect(view().offlineReplicas).toEqual([2])
  // The local failure has not reached the metadata yet.
  expect(view({ isLocalOnline: false })).toEqual({
    errorCode: 5,
    leaderId: -1,
    offlineReplicas: [1, 2],
  })
})

it('reports a local replica without a log as online, unless the log cannot be created', () => {
  const viewWithoutLog = (isUnidentified: boolean) =>
    replicaView('orders', cluster.partition, {
      nodeId: 1,
      metadata: { image: cluster.image } as Ports['metadata'],
      partitions: { get: () => undefined, isUnidentified: () => isUnidentified } as never,
      listener: 'PLAINTEXT',
    })
  expect(viewWithoutLog(false)).toEqual({ errorCode: 0, leaderId: 1, offlineReplicas: [] })
  expect(viewWithoutLog(true)).toEqual({ errorCode: 5, leaderId: -1, offlineReplicas: [1] })
  const directories = [directoryOfBroker(1)]
  cluster.runOrThrow({ type: 'reportOfflineDirectories', ...cluster.key(1), directories })
  expect(viewWithoutLog(false)).toEqual({ errorCode: 0, leaderId: 2, offlineReplicas: [1] })
})

it('reports LEADER_NOT_AVAILABLE for a leaderless partition', () => {
  cluster.fence(1, 2, 3)
  expect(view({ isLocalOnline: false })).toMatchObject({ errorCode: 5, leaderId: -1 })
})

it('reports no leader if the leader lacks the listener of the client', () => {
  cluster.fence(1)
  expect(view().leaderId).toBe(2)
  expect(view({ listener: 'ADDED' })).toEqual({
    errorCode: 5,
    leaderId: -1,
    offlineReplicas: [2, 3],
  })
})
