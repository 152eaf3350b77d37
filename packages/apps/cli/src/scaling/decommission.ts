/** The steps of a decommission other than the moves. Each can be repeated. */
import { type Admin, formatPartition, NaruError, type QuorumReplica } from '@naru/client'
import { cordonKey } from '@naru/model'
import { Failure } from '../failure.ts'
import { isCordoned } from './cluster-load.ts'
import { planVoterChanges, type QuorumNode, type VoterChange } from './planner/voter-changes.ts'
import { findPersistent, nextPoll, withRetries } from './retry.ts'

const deletionTimeoutMs = 60_000

/** Skips fenced brokers, which cannot be configured and receive no new partitions anyway. */
export function setCordon(admin: Admin, nodeIds: readonly number[], isOn: boolean): Promise<void> {
  return withRetries(async () => {
    for (const nodeId of await liveBrokers(admin, nodeIds)) {
      const resource = { kind: 'broker', name: String(nodeId) } as const
      await admin.configs.alter(resource, { [cordonKey]: isOn ? '*' : undefined })
    }
  })
}

/** Also checks the disks, because the metadata omits topics that the caller may not describe. */
export async function checkDrained(
  admin: Admin,
  nodeIds: readonly number[],
  timeoutMs = deletionTimeoutMs,
): Promise<void> {
  const remaining = await findPersistent(async () => {
    const partitions = await admin.partitions.list()
    const live = await liveBrokers(admin, nodeIds)
    for (const nodeId of nodeIds) {
      const directories = live.includes(nodeId) ? await admin.cluster.logDirectories(nodeId) : []
      const partition =
        partitions.find(({ replicas }) => replicas.includes(nodeId)) ??
        directories.flatMap(({ replicas }) => replicas)[0]
      if (partition !== undefined) return { nodeId, partition }
    }
    return undefined
  }, timeoutMs)
  if (remaining === undefined) return
  const message = `Broker ${remaining.nodeId} still has a replica of ${formatPartition(remaining.partition)}`
  throw new Failure('NOT_DRAINED', message)
}

export function fetchVoterChanges(
  admin: Admin,
  leaving: readonly number[],
): Promise<VoterChange[]> {
  return withRetries(async () => {
    const { voters, observers } = await admin.cluster.quorum()
    const { brokers } = await admin.cluster.describe()
    const nodeOf = ({ nodeId, directoryId = '' }: QuorumReplica): QuorumNode => {
      const broker = brokers.find((view) => view.nodeId === nodeId)
      return {
        nodeId,
        directoryId,
        rack: broker?.rack ?? null,
        isAlive: broker?.isFenced === false,
      }
    }
    const candidates: QuorumNode[] = []
    for (const node of observers.map(nodeOf)) {
      if (node.isAlive && !(await isCordoned(admin, node.nodeId))) candidates.push(node)
    }
    return planVoterChanges({ voters: voters.map(nodeOf), candidates }, leaving)
  })
}

/** Plans again before each change, since the outcome of the previous one may be unknown. */
export async function handOverVotes(admin: Admin, leaving: readonly number[]): Promise<void> {
  const applyNext = async () => {
    await awaitObservers(admin)
    const [change] = await fetchVoterChanges(admin, leaving)
    if (change?.kind === 'add') await admin.cluster.addVoter(change.node)
    if (change?.kind === 'remove') await admin.cluster.removeVoter(change.node)
    return change !== undefined
  }
  while (await withRetries(applyNext));
}

/** Unregisters the brokers once they have stopped, which only their operator can cause. */
export async function unregisterWhenStopped(
  admin: Admin,
  nodeIds: readonly number[],
  onWait: (running: readonly number[]) => void,
): Promise<void> {
  const running = () => withRetries(() => liveBrokers(admin, nodeIds))
  const initial = await running()
  if (initial.length > 0) onWait(initial)
  while ((await running()).length > 0) await nextPoll()
  // The wait is unbounded. If the decommission was cancelled meanwhile, this is only a restart.
  await checkDrained(admin, nodeIds, 0)
  for (const nodeId of nodeIds) {
    await withRetries(() => admin.cluster.unregisterBroker(nodeId)).catch((error: unknown) => {
      if (!NaruError.is(error) || error.kafka?.name !== 'BROKER_ID_NOT_REGISTERED') throw error
    })
  }
}

/** A new controller lists an observer only after its first contact, and would miss a successor. */
async function awaitObservers(admin: Admin): Promise<void> {
  await findPersistent(async () => {
    const { voters, observers } = await admin.cluster.quorum()
    const known = new Set([...voters, ...observers].map(({ nodeId }) => nodeId))
    const { brokers } = await admin.cluster.describe()
    return brokers.find(({ nodeId, isFenced }) => !isFenced && !known.has(nodeId))
  }, 20_000)
}

async function liveBrokers(admin: Admin, nodeIds: readonly number[]): Promise<number[]> {
  const { brokers } = await admin.cluster.describe()
  return nodeIds.filter((id) => brokers.some(({ nodeId, isFenced }) => nodeId === id && !isFenced))
}
