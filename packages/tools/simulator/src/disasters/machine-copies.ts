/** Copies of machines, and the commands that an operator runs on a stopped one. */
import { assert, max, min } from '@naru/base'
import { SimulatedDisk } from '@naru/fakes'
import { readLogEnd } from '@naru/log'
import {
  decodeMetadataRecords,
  emptyImage,
  encodeMetadataRecords,
  encodingLevel,
  imageRecords,
  planRecovery,
  replay,
  restoreImage,
} from '@naru/metadata'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { decodeSnapshot, RaftDisk } from '../cluster/raft-disk.ts'
import { type Backup, backUp } from '../replication/storage-restores.ts'
import type { History } from './history.ts'
import type { AcknowledgedWrite } from './writes.ts'

export interface MachineCopy extends Backup {
  readonly history: History
  /** The replica key of the metadata log. */
  readonly key: string
  /** The writes in the local logs of the broker's eligible replicas. */
  readonly writes: readonly AcknowledgedWrite[]
}

/** How a copy is put back. A snapshot keeps the file ids, by which a broker recognizes a copy. */
export type Medium = 'files' | 'declared snapshot' | 'snapshot'

export function copyMachine(history: History, node: ClusterNode): MachineCopy {
  const { topicsById } = history.image
  const startOffsets = localStartOffsets(history, node)
  const writes = history.writes.filter(({ name, offset }) => {
    const state = topicsById.get(name.topicId)?.partitions[name.partition]
    const isEligible = state !== undefined && [...state.isr, ...state.elr].includes(node.id)
    return isEligible && offset >= (startOffsets.get(`${name.topic}-${name.partition}`) ?? 0n)
  })
  return { ...backUp(history, node), history, key: node.disk.key, writes }
}

/** Fills the machine that has the same node id in `history`, and returns its node. */
export function installCopy(history: History, copy: MachineCopy, medium: Medium): ClusterNode {
  const node = history.nodes[copy.node.id - 1] as ClusterNode
  const disks = [history.metadataDiskOf(node), ...history.disksOf(node)]
  for (const [{ path }, volume] of copy.volumes)
    disks.find((disk) => disk.path === path)?.restore(volume, { isSnapshot: medium !== 'files' })
  node.disk = new RaftDisk(copy.key)
  copy.restoreRaftState(node.disk)
  if (medium !== 'snapshot') discardObserverLog(node)
  copy.restoreCheckpoints(history.checkpointsOf(node))
  if (medium === 'declared snapshot') history.declaredNodes.add(node)
  return node
}

/** `naru quorum recover` on `survivor`, and `naru quorum rejoin` on the `intact` nodes. */
export async function recoverQuorum(
  history: History,
  survivor: ClusterNode,
  intact: readonly ClusterNode[],
): Promise<void> {
  const { disk } = survivor
  const log = readMetadataLog(disk)
  const lastEpochs = await readLastEpochs(history, survivor)
  const { image, index, term } = planRecovery(log.image, {
    ...log,
    survivor: voterKeyOf(disk.key),
    intactIds: intact.map(({ id }) => id),
    hasRemoteStorage: true,
    nowMs: BigInt(history.clock.now()),
    lastEpochOf: ({ name, topicId }, partition) =>
      lastEpochs.get(`${topicId}/${name}-${partition}`),
  })
  const state = encodeMetadataRecords(imageRecords(image), encodingLevel(image, []))
  disk.hardState = { term, vote: undefined }
  disk.saveSnapshot({ index, term, voters: [disk.key] }, state)
  disk.markRecovered()
  for (const node of intact) rejoinQuorum(history, node)
}

/** The end of a metadata log, by which an operator chooses the survivor. */
export function logEndOf(disk: RaftDisk): { readonly term: bigint; readonly index: bigint } {
  const { snapshot, entries } = readStored(disk)
  return entries.at(-1) ?? snapshot ?? { term: 0n, index: 0n }
}

/** By log name. Earlier records of a tiered partition are only in the store. */
function localStartOffsets(history: History, node: ClusterNode): Map<string, bigint> {
  const offsets = new Map<string, bigint>()
  for (const path of history.disksOf(node).flatMap(({ disk }) => disk.paths())) {
    const [, name = '', baseOffset] = /([^/]+)\/(\d{20})\.log$/.exec(path) ?? []
    if (baseOffset === undefined) continue
    offsets.set(name, min(BigInt(baseOffset), offsets.get(name) ?? BigInt(baseOffset)))
  }
  return offsets
}

/** What `openRestoredLog` does at startup, to the storage that the simulation replaces. */
function discardObserverLog(node: ClusterNode): void {
  const { snapshot, entries } = readStored(node.disk)
  const last = entries.findLast((entry) => entry.kind === 'voters')
  const voters = last?.voters ?? snapshot?.voters ?? []
  if (voters.length > 0 && !voters.includes(node.disk.key)) clearLog(node)
}

function clearLog(node: ClusterNode): void {
  const { key, recoveryEpoch, isRestored } = node.disk
  const state = { recoveryEpoch: recoveryEpoch + 1, isRecovering: true, isRestored }
  node.disk = Object.assign(new RaftDisk(key), state)
}

function rejoinQuorum(history: History, node: ClusterNode): void {
  clearLog(node)
  const { disk, path } = history.metadataDiskOf(node)
  disk.lose(`${path}/naru-high-watermarks`)
}

function readStored(disk: RaftDisk) {
  const stored = disk.open()
  disk.isLocked = false
  return stored
}

/** Replays every entry, committed or not. */
function readMetadataLog(disk: RaftDisk) {
  const { snapshot, entries, hardState } = readStored(disk)
  const image = emptyImage()
  const state = snapshot && decodeSnapshot(disk.snapshotBytes(snapshot.index))
  if (state !== undefined) restoreImage(image, decodeMetadataRecords(state))
  let voters = snapshot?.voters ?? []
  for (const entry of entries) {
    if (entry.kind === 'voters') voters = entry.voters
    if (entry.kind !== 'data') continue
    for (const record of decodeMetadataRecords(entry.payload)) replay(image, record)
  }
  const end = logEndOf(disk)
  const term = max(hardState.term, end.term)
  return { image, voters: voters.map(voterKeyOf), term, lastIndex: end.index }
}

/** By topic id and log name. */
async function readLastEpochs(history: History, node: ClusterNode): Promise<Map<string, number>> {
  const [data] = history.disksOf(node)
  assert(data !== undefined, `Node ${node.id} has no log directory`)
  // The machine's own disk responds only while a broker runs.
  const fileSystem = new SimulatedDisk(history.clock, history.random.split())
  data.disk.copyTo(fileSystem, { isSnapshot: true })
  const epochs = new Map<string, number>()
  for (const name of await fileSystem.list(data.path)) {
    const end = /-\d+$/.test(name)
      ? await readLogEnd(fileSystem, `${data.path}/${name}`)
      : undefined
    if (end !== undefined) epochs.set(`${end.topicId}/${name}`, end.lastEpoch)
  }
  return epochs
}

function voterKeyOf(key: string) {
  const [nodeId, directoryId = ''] = key.split('/')
  return { nodeId: Number(nodeId), directoryId }
}
