/**
 * Applies `naru.storage.moved`, by which an operator declares that a node's copied directories are
 * up to date rather than an old backup. Without it, a copied voter waits for all other voters.
 * copy-verdict.ts decides, and this file stores the outcome and explains it to the operator.
 */
import { type FileSystem, FileSystemError, type Logger } from '@naru/base'
import {
  type CopyVerdict,
  copyVerdict,
  readStopRecord,
  type StopRecord,
  writeStopRecord,
} from './copy-verdict.ts'
import type { StoredStamp } from './stamp-file.ts'

const rejections: Readonly<Partial<Record<CopyVerdict, string>>> = {
  original:
    'The metadata log is not a copy. Remove the flag, or a later restore may pass for a move',
  leftover:
    'The flag remains from an earlier move. If the directories were moved again, start once without it, and then with it',
  unclean: 'The node had not stopped cleanly when it was copied, so it counts as restored',
}

interface StorageMoveOptions {
  readonly fileSystem: FileSystem
  readonly logger: Logger
  /** The directory of the metadata log. */
  readonly directory: string
  /** `naru.storage.moved` */
  readonly isDeclared: boolean
}

export class StorageMove {
  readonly verdict: CopyVerdict
  readonly #options: StorageMoveOptions
  readonly #record: StopRecord
  #isWaitLogged = false

  private constructor(options: StorageMoveOptions, verdict: CopyVerdict, record: StopRecord) {
    this.#options = options
    this.verdict = verdict
    this.#record = record
  }

  static async open(options: StorageMoveOptions, found: StoredStamp): Promise<StorageMove> {
    const { fileSystem, logger, directory, isDeclared } = options
    const stored = await readStopRecord(fileSystem, directory)
    const verdict = copyVerdict(found, stored, isDeclared)
    const admitted = verdict === 'moved' ? found.stamp : stored.movedStamp
    const record = { ...stored, movedStamp: isDeclared ? admitted : 0n }
    if (record.movedStamp !== stored.movedStamp)
      await writeStopRecord(fileSystem, directory, record)
    if (verdict === 'moved') logger.info('storage-moved', { hint: 'Remove naru.storage.moved' })
    else if (isDeclared) logger.warn('storage-move-ignored', { reason: rejections[verdict] })
    return new StorageMove(options, verdict, record)
  }

  /** Describes why a clean copy waits for `voterIds`, and logs that the first time. */
  explainWait(voterIds: readonly number[]): string {
    const remedy =
      this.verdict === 'leftover'
        ? rejections.leftover
        : 'If the directories were only moved, restart with naru.storage.moved=true to end the wait'
    const reason = `The directories are copies, which may be outdated, so this node waits for voters: ${voterIds.join(', ')}. ${remedy}; see docs/reference/RESTORES.md#move-a-cluster`
    if (!this.#isWaitLogged) this.#options.logger.warn('copy-awaiting-voters', { voterIds, reason })
    this.#isWaitLogged = true
    return reason
  }

  /** Called once the metadata log is closed, with a stamp that this process has written. */
  async onCleanStop(cleanStamp: bigint): Promise<void> {
    const { fileSystem, logger, directory } = this.#options
    try {
      await writeStopRecord(fileSystem, directory, { ...this.#record, cleanStamp })
    } catch (error) {
      if (!(error instanceof FileSystemError)) throw error
      logger.warn('clean-stop-not-recorded', { directory, err: error })
    }
  }
}
