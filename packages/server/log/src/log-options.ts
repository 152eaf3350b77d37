import type { FlushMode, LogEnd } from './journal/checkpoint.ts'
import type { LogConfig } from './log-config.ts'
import type { LogStorage } from './log-storage.ts'

export interface LogOptions {
  readonly name: string
  readonly path: string
  /** 16 random bytes that identify the log in the journal. */
  readonly logId: Buffer
  readonly movedFrom?: Buffer | undefined
  readonly flushMode: FlushMode
  readonly config: LogConfig
  readonly logStartOffset: bigint
  readonly cleanOffset: bigint
  readonly compactedOffset: bigint
  readonly end: LogEnd
  /** All segments in offset order. */
  readonly segments: readonly { baseOffset: bigint; sizeBytes: number }[]
  readonly isCorrupt: boolean
  readonly storage: LogStorage
}
