import type { Slicer } from '@naru/async'
import type { Clock, ClusterTime, FileSystem, Logger, Random } from '@naru/base'
import type { LogDirectoryError } from './errors.ts'
import type { MaxDirtyBytes } from './flusher.ts'
import type { LogConfig } from './log-config.ts'
import type { OpenFiles } from './open-files.ts'
import type { RecoveryProgress } from './recovery/recovery.ts'
import type { DiskQueue } from './resources/disk-queue.ts'
import type { DiskReserve } from './resources/disk-reserve.ts'
import type { SnapshotLimits } from './snapshotter.ts'

export interface JournalSize {
  readonly fileCount: number
  readonly fileBytes: number
  readonly maxFileBytes: number
  readonly maxFileCount: number
  /** Journal bytes between two checkpoints. */
  readonly checkpointBytes?: number
}

export interface LogDirectoryOptions {
  readonly path: string
  readonly fileSystem: FileSystem
  readonly clock: Clock
  /** Tells when the machine's clock is wrong. `clock` must give the right time then. */
  readonly clusterTime?: Pick<ClusterTime, 'recordTimeMs'>
  readonly random: Random
  readonly logger: Logger
  readonly openFiles: OpenFiles
  /** Without a reserve, appends may fill the disk. */
  readonly reserve?: DiskReserve | undefined
  /** The queue in which `fileSystem` runs the operations. Without one, no stall is noticed. */
  readonly disk?: DiskQueue | undefined
  /** Paces the work that visits every log. Default: a `TimeSlicer` of the directory's own. */
  readonly slicer?: Slicer
  readonly journal: JournalSize
  readonly maxDirtyBytes?: MaxDirtyBytes
  readonly snapshotLimits?: SnapshotLimits
  /** Pending appends of at least this size are written in place instead of through the journal. */
  readonly minInPlaceBytes?: number
  /** Returns the configuration of a recovered log, given its name. */
  readonly configOf: (name: string) => LogConfig
  /**
   * Whether the cluster metadata places a log in this directory, or has its deletion pending.
   * Decides the ownership of logs that the directory has no record of. Default: true.
   */
  readonly isAssigned?: (name: string, topicId: string) => boolean
  /** Called once recovery has counted the logs, and after each recovered log. */
  readonly onRecovering?: (progress: RecoveryProgress) => void
  /** Called after each durable journal write and each fsync of a segment. */
  readonly onSync?: ((kind: 'journal' | 'segment', durationMs: number) => void) | undefined
  /** Called after a truncation has discarded records. `tail`: the log end offset has decreased. */
  readonly onTruncated?: (kind: 'tail' | 'reset') => void
  readonly onOffline: (error: LogDirectoryError) => void
}
