import type { ConnectionPool } from '@naru/network'

/** How the process's file descriptors are divided. See docs/reference/BROKER-RESOURCES.md. */
export interface DescriptorPlan {
  readonly segments: number
  /** The journal's descriptors per log directory. */
  readonly journalFiles: number
  /** Per directory: indexes, snapshots, checkpoints and the like, each open for one operation. */
  readonly transientFiles: number
  readonly connections: Readonly<Record<ConnectionPool, number>>
  /** Exceeds the limit only if that is too low for the minimum of each share. */
  readonly total: number
}

export interface DescriptorDemand {
  readonly logDirs: number
  /** `naru.log.max.open.files` */
  readonly maxSegments: number
  /** `naru.journal.files.max` */
  readonly maxJournalFiles: number
  /** Whether tiered storage is enabled. */
  readonly hasObjectStore?: boolean
}

/** Node itself, worker threads, listening sockets and the metadata stores. */
const runtime = 80
/** The 32 sockets and the thread of an S3 store. */
const objectStore = 40
const directoryLock = 4
const minShare = 16

/** `limit`: RLIMIT_NOFILE. */
export function planDescriptors(limit: number, demand: DescriptorDemand): DescriptorPlan {
  const { logDirs, maxSegments, maxJournalFiles } = demand
  const journalFiles = share(limit / 16 / logDirs, 3, maxJournalFiles)
  const peer = share(limit / 16, minShare, 1_024)
  const probe = share(limit / 32, 8, 256)
  const transientFiles = share(16 / logDirs, 4, 16)
  const fixed = runtime + (demand.hasObjectStore ? objectStore : 0)
  // Peers count twice, for inbound and outbound connections.
  const reserved =
    fixed + logDirs * (directoryLock + journalFiles + transientFiles) + 2 * peer + probe
  const segments = share((limit - reserved) / 2, minShare, maxSegments)
  const client = Math.max(limit - reserved - segments, minShare)
  return {
    segments,
    journalFiles,
    transientFiles,
    connections: { client, peer, probe },
    total: reserved + segments + client,
  }
}

function share(target: number, min: number, max: number): number {
  return Math.min(Math.max(Math.floor(target), min), max)
}
