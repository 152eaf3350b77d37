import type { Clock, FileSystem, Logger, Random } from '@naru/base'
import type { LogDirectoryError } from './errors.ts'
import type { DirtyBytesMax } from './flusher.ts'
import type { LogConfig } from './log.ts'
import type { OpenFiles } from './open-files.ts'
import type { RecoveryProgress } from './recovery/recovery.ts'
import type { DiskReserve } from './resources/disk-reserve.ts'

export interface JournalSize {
  readonly fileCount: number
  readonly fileBytes: number
  readonly fileBytesMax: number
  readonly fileCountMax: number
  /** Between two checkpoints. */
  readonly checkpointBytes?: number
}

export interface LogDirectoryOptions {
  readonly path: string
  readonly fileSystem: FileSystem
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly openFiles: OpenFiles
  /** Without one, appends may fill the disk. */
  readonly reserve?: DiskReserve | undefined
  readonly journal: JournalSize
  readonly dirtyBytesMax?: DirtyBytesMax
  /** So much of a log goes to its segments before the journal hears of it. */
  readonly inPlaceBytesMin?: number
  /** Settings of a log that was found on the disk, by the name of its directory. */
  readonly configOf: (name: string) => LogConfig
  /**
   * Whether the cluster metadata places a log in this directory, or has its deletion pending.
   * Decides about logs that the checkpoint cannot vouch for. Default: true.
   */
  readonly isAssigned?: (name: string, topicId: string) => boolean
  /** Called once the start knows the number of logs, and after each log. */
  readonly onRecovering?: (progress: RecoveryProgress) => void
  readonly onOffline: (error: LogDirectoryError) => void
}
