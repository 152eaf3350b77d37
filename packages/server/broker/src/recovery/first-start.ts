/**
 * Guards against running `naru quorum recover` on two different survivors. When their clusters
 * meet, the later recovery prevails, which would stop the one that has been serving clients. At its
 * first start, a survivor therefore gives way if a peer is running with such a *rival* recovery.
 */
import type { FileSystem } from '@naru/base'
import { readFileIfPresent, replaceFile } from '@naru/log'
import type { BrokerOptions } from '../context.ts'
import { metadataLogName } from '../storage/directory-files.ts'
import { runningPeers } from './stopped-broker.ts'
import { assertNotSuperseded, markSuperseded } from './superseded-file.ts'

/** Exists from a recovery until the survivor first starts. */
const fileName = 'unstarted'

/** The times of this log's previous and latest recovery. A recovery in between is a rival. */
interface Interval {
  readonly previousMs: bigint
  readonly recoveredAtMs: bigint
}

/** A repeated recovery extends the interval. */
export async function markUnstarted(
  fileSystem: FileSystem,
  directory: string,
  interval: Interval,
): Promise<void> {
  const { previousMs } = (await readUnstarted(fileSystem, directory)) ?? interval
  const content = Buffer.from(`${previousMs} ${interval.recoveredAtMs}\n`)
  await replaceFile(fileSystem, `${directory}/${fileName}`, content)
}

export async function clearUnstarted(fileSystem: FileSystem, directory: string): Promise<void> {
  await fileSystem.remove(`${directory}/${fileName}`)
  await fileSystem.syncDirectory(directory)
}

/** At a survivor's first start, throws if a configured peer is running with a rival recovery. */
export async function yieldToRunningRecovery(
  options: BrokerOptions,
  { directoryId, clusterId = '' }: { directoryId: string; clusterId?: string | undefined },
): Promise<void> {
  const { config, fileSystem, network } = options
  const directory = `${config.metadataDir}/${metadataLogName}`
  const own = await readUnstarted(fileSystem, directory)
  if (own === undefined) return
  const key = { nodeId: config.nodeId, directoryId }
  const image = { brokers: new Map(), controllers: new Map(), clusterId }
  // A standalone broker has no peers.
  const peers = network ? await runningPeers({ ...options, network }, { key }, image) : []
  const rival = peers.find(
    ({ recoveredAtMs }) => recoveredAtMs > own.previousMs && recoveredAtMs < own.recoveredAtMs,
  )
  if (rival !== undefined) await markSuperseded(fileSystem, directory, rival.recoveredAtMs)
  await clearUnstarted(fileSystem, directory)
  await assertNotSuperseded(options)
}

async function readUnstarted(
  fileSystem: FileSystem,
  directory: string,
): Promise<Interval | undefined> {
  const content = await readFileIfPresent(fileSystem, `${directory}/${fileName}`)
  const [, from, to] = /^(\d{1,15}) (\d{1,15})$/m.exec(content?.toString() ?? '') ?? []
  if (from === undefined || to === undefined) return undefined
  return { previousMs: BigInt(from), recoveredAtMs: BigInt(to) }
}
