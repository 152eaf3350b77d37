/**
 * An operator, who sees only what the commands print, and follows docs/guides/RECOVERY.md. Rule B5
 * is in docs/internals/CLUSTER-RESTORE.md.
 */
import { isLoading } from '@naru/metadata'
import { isError, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { RestoreReport } from '@naru/tiering'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import type { SimulatedBroker } from '../replication/simulated-broker.ts'
import { requestLeader } from './leader-requests.ts'
import { logEndOf, recoverQuorum } from './machine-copies.ts'
import { locate, topicIdOf } from './stored-log.ts'
import { alterTopic, tiered } from './topic-changes.ts'
import type { World } from './world.ts'
import { isSamePartition } from './writes.ts'

/** For how long the machines must have been healthy before the operator gives up any data. */
const stallTimeoutMs = 1_500
/** Between a dry run and its confirmation. */
const maxThinkingMs = 300
const foundingEntries = 3n

export interface Visit {
  /** The reasons that `naru cluster health` gives. */
  readonly status: readonly string[]
  /** The procedure that the operator has followed, if any. */
  readonly action: string | undefined
}

/**
 * Looks at the last history through `broker`, which is undefined if none responds. A hasty operator
 * restores the cluster without waiting for the status to persist.
 */
export async function operate(
  world: World,
  broker: SimulatedBroker | undefined,
  { isHasty }: { isHasty: boolean },
): Promise<Visit> {
  const isStuck = world.nowMs > world.healthySinceMs + stallTimeoutMs
  if (broker?.services === undefined) {
    const action = isStuck ? await recoverLostMajority(world) : undefined
    return { status: ['No controller responded'], action }
  }
  const { reasons: status } = await broker.services.health.clusterHealth()
  const text = status.join('\n')
  let action = isHasty || isStuck ? await restoreCluster(world, broker, text) : undefined
  if (isStuck) {
    action ??= deleteBackup(world, text)
    action ??= removeLeftover(world, text)
    action ??= await restartTiering(world, broker, text)
    action ??= await electUnclean(world, broker, text)
    action ??= await abortHangingTransactions(world)
  }
  return { status, action }
}

/** Confirms the dry run, with a random choice if it asks for one. */
async function restoreCluster(world: World, { restorer }: SimulatedBroker, status: string) {
  if (!/(with|run) naru cluster restore/i.test(status)) return undefined
  const { audit, current, nowMs: sinceMs } = world
  const dryRun = await restorer?.restore({ isDryRun: true })
  if (isError(dryRun)) return removeLeftover(world, dryRun.message)
  if (dryRun?.report === undefined) return undefined
  const { conflicts, unknownRemoteLogIds, unknownBackupIds } = dryRun.report
  const isEmptyCluster = status.includes('belongs to cluster')
  if (conflicts.length === 0 && !isEmptyCluster) return undefined
  await world.clock.sleep(world.random.below(maxThinkingMs))
  const source = isEmptyCluster ? undefined : world.random.pick(['disks', 'store'] as const)
  for (const conflict of conflicts) if (conflict.lostBy === source) acceptLoss(world, conflict)
  for (const id of [...unknownRemoteLogIds, ...unknownBackupIds]) acceptUnknownLog(world, id)
  audit.agree(current, [{ kind: source === 'disks' ? 'later-writes' : 'later-logs', sinceMs }])
  if (source === 'store') acceptStore(world, sinceMs)
  const result = await restorer?.restore({ isDryRun: false, source })
  if (!isError(result) && result?.report) current.restored = { report: result.report, sinceMs }
  return source === undefined ? 'cluster restore' : `cluster restore --from ${source}`
}

function acceptStore({ current, topicChanges }: World, sinceMs: number): void {
  const { image } = current
  current.storeChosenMs = Math.min(current.storeChosenMs, sinceMs)
  // The store may bring back a topic that a client has deleted, but not the records of the disks.
  current.forgetWrites(
    ({ name: { topicId } }) =>
      topicChanges.deletedIds.has(topicId) && !image.topicsById.has(topicId),
  )
}

/** The report names the logs that no metadata lists, and that either choice leaves behind. */
function acceptUnknownLog({ audit, current }: World, id: string): void {
  audit.agree(current, [{ kind: 'records', topicId: topicIdOf(id), partition: -1, fromOffset: 0n }])
}

function acceptLoss({ audit, current }: World, conflict: RestoreReport['conflicts'][number]): void {
  const { topic, partition, startOffset, description } = conflict
  const isWholeTopic = description.startsWith('the topic and')
  const fromOffset = isWholeTopic ? 0n : startOffset
  if (conflict.lostBy === 'store') {
    const isPrefix = description.includes('deleted since')
    current.forgetWrites(
      ({ name, offset }) =>
        name.topic === topic &&
        (isWholeTopic || name.partition === partition) &&
        (isPrefix ? offset < conflict.endOffset : offset >= fromOffset),
    )
    return
  }
  const known = [...audit.topics.values(), ...current.image.topics.values()]
  for (const { topicId } of known.filter(({ name }) => name === topic)) {
    if (partition < 0) audit.agree(current, [{ kind: 'metadata', topicId }])
    if (partition < 0 && !isWholeTopic) continue
    audit.agree(current, [{ kind: 'records', topicId, partition, fromOffset }])
  }
}

/** "A lost majority", which applies only if a voter has no disk. */
async function recoverLostMajority(world: World) {
  const history = world.current
  // The voters of a new cluster have at most the entries that found it.
  const survivors = history.nodes.filter(({ disk }) => disk.lastIndex > foundingEntries)
  const isLost = survivors.length > 0 && history.nodes.some(({ disk }) => disk.lastIndex === 0n)
  if (!isLost || history.leader !== undefined) return undefined
  for (const node of history.nodes) {
    world.stoppedNodes.add(node)
    history.kill(node, { isPowerLost: false })
  }
  const [survivor, ...intact] = survivors
    .map((node) => ({ node, ...logEndOf(node.disk) }))
    .sort((a, b) => Number(b.term - a.term || b.index - a.index))
    .map(({ node }) => node)
  if (survivor !== undefined) await recoverQuorum(history, survivor, intact)
  history.forgetWrites(() => true)
  world.start(history)
  return 'quorum recover'
}

function deleteBackup({ store, audit, current }: World, status: string) {
  const [, key] = new RegExp(`delete [^.]*?${store.location}/([\\w/-]+)`).exec(status) ?? []
  if (key === undefined) return undefined
  const isMetadata = locate(`${key}manifest`) === undefined
  const topicIds = isMetadata ? [...audit.topics.keys()] : []
  audit.agree(
    current,
    topicIds.map((topicId) => ({ kind: 'metadata', topicId })),
  )
  for (const found of store.keys(key)) store.remove(found)
  return 'delete a backup'
}

/** Rule B5: a restore stops at a backup that an abandoned history has left. */
function removeLeftover({ store, audit }: World, status: string) {
  const pattern = `A fenced cluster has written it.*?move all objects out of ${store.location}/(\\S+)`
  const [, prefix = ''] = new RegExp(pattern).exec(status) ?? []
  const location = locate(`${prefix}manifest`)
  if (location === undefined) return undefined
  const [entry] = audit.logsOf(location).find((log) => log.prefix === prefix)?.entries ?? []
  checkInvariant(
    entry === undefined,
    'a leftover has only records that were given up',
    () => `${prefix} has offset ${entry?.offset} of history ${entry?.author}`,
  )
  for (const key of store.keys(prefix)) store.remove(key)
  return 'remove a leftover backup'
}

async function restartTiering({ audit, current }: World, broker: SimulatedBroker, status: string) {
  const [, name = ''] = /\(([\w-]+):\d+.*disable and enable tiering/.exec(status) ?? []
  const { topicId = '', partitions = [] } = current.image.topics.get(name) ?? {}
  const remoteLogId = current.image.remoteLogIds.get(topicId)
  if (remoteLogId === undefined) return undefined
  audit.agree(current, [{ kind: 'remote-log', remoteLogId }])
  current.forgetWrites((write) => write.name.topicId === topicId)
  current.unloadedPartitions.push(...partitions.filter(isLoading))
  const disabled = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
  for (const configs of [disabled, tiered])
    await broker.incarnation.runtime?.submit(alterTopic(name, configs))
  return 'disable and enable tiering'
}

/** "Offline partitions". */
async function electUnclean(world: World, { services }: SimulatedBroker, status: string) {
  const { audit, current } = world
  if (!status.includes('Partitions without a leader')) return undefined
  const offline = partitionsOf(world).filter(({ leader }) => leader === -1)
  audit.agree(
    current,
    offline.map(({ topicId, partition }) => ({
      kind: 'records',
      topicId,
      partition,
      fromOffset: 0n,
    })),
  )
  current.forgetWrites(({ name }) => offline.some((it) => isSamePartition(it, name)))
  await services?.partitionAdmin.elect('unclean', offline, () => 1_000)
  return 'unclean election'
}

/** "`read_committed` consumers stop at an offset". */
async function abortHangingTransactions(world: World) {
  const aborted = await Promise.all(partitionsOf(world).map((name) => abortHanging(world, name)))
  return aborted.includes(true) ? 'abort a transaction' : undefined
}

async function abortHanging({ current, clock }: World, name: TopicIdPartition): Promise<boolean> {
  const topics = [{ name: name.topic, partitionIndexes: [name.partition] }]
  const described = await requestLeader(current, name, apis.describeProducers, { topics })
  const markers = (described?.topics[0]?.partitions[0]?.activeProducers ?? [])
    .filter(
      (it) => it.currentTxnStartOffset >= 0n && it.lastTimestamp < clock.now() - stallTimeoutMs,
    )
    .map((it) => ({ ...it, topics, transactionResult: false, transactionVersion: 0 }))
  if (markers.length === 0) return false
  const response = await requestLeader(current, name, apis.writeTxnMarkers, { markers })
  return response?.markers[0]?.topics[0]?.partitions[0]?.errorCode === kafkaErrors.NONE.code
}

function partitionsOf({ current }: World) {
  return [...current.image.topics.values()].flatMap(({ name: topic, partitions }) =>
    partitions.map(({ topicId, partition, leader }) => ({ topic, topicId, partition, leader })),
  )
}
