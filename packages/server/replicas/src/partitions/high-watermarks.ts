/**
 * Saves the high watermarks of the replicated partitions, so that a follower still refuses to
 * truncate committed records after a restart (rule D5). The file may be outdated or missing. Rule
 * D5 is in docs/internals/REPLICATION.md.
 */
import {
  type Clock,
  type FileSystem,
  FileSystemError,
  type Logger,
  type Timer,
  TimeSlicer,
} from '@naru/base'
import { readFileIfPresent, replaceFile, verifiedText, withChecksum } from '@naru/log'
import { type TopicId, topicPartitionKey } from '@naru/model'
import type { CommittedPrefix } from './commit-tracker.ts'
import type { LocalReplica } from './local-replica.ts'

const fileName = 'naru-high-watermarks'
/** The topic id and partition, the epoch and the end offset. */
const linePattern = /^(\S+) (\d{1,10}) (\d{1,19})$/

export interface HighWatermarkCheckpointOptions {
  /** The directory that holds the file. */
  readonly directory: string
  /** `replica.high.watermark.checkpoint.interval.ms` */
  readonly intervalMs: number
  readonly fileSystem: FileSystem
  readonly clock: Clock
  readonly logger: Logger
}

export class HighWatermarkCheckpoint implements AsyncDisposable {
  readonly #options: HighWatermarkCheckpointOptions
  /** The prefixes that were saved before the startup, until their replicas are opened. */
  readonly #loaded = new Map<string, CommittedPrefix>()
  #replicas: (() => Iterable<LocalReplica>) | undefined
  /** Undefined while the file is damaged. */
  #content: string | undefined = ''
  #timer: Timer | undefined
  #saving: Promise<void> = Promise.resolve()

  constructor(options: HighWatermarkCheckpointOptions) {
    this.#options = options
  }

  /** Reads the file. A damaged one is ignored, since it could expose uncommitted records. */
  async load(): Promise<void> {
    const content = await readFileIfPresent(this.#options.fileSystem, this.#path)
    const text = content === undefined ? '' : (verifiedText(content) ?? baselineText(content))
    if (text === undefined) this.#options.logger.warn('derived-file-damaged', { file: this.#path })
    this.#content = text
    for (const line of text?.split('\n') ?? []) {
      const [, key, epoch, endOffset = 0] = linePattern.exec(line) ?? []
      if (key !== undefined)
        this.#loaded.set(key, { epoch: Number(epoch), endOffset: BigInt(endOffset) })
    }
  }

  /**
   * Deletes the file in place of loading it. A restored log may hold records that an unclean
   * election has revoked since.
   */
  static async discard(fileSystem: FileSystem, directory: string): Promise<void> {
    await fileSystem.remove(`${directory}/${fileName}`)
    await fileSystem.syncDirectory(directory)
  }

  /** Returns the saved prefix of a partition, once. */
  take(topicId: TopicId, partition: number): CommittedPrefix | undefined {
    const key = topicPartitionKey(topicId, partition)
    const prefix = this.#loaded.get(key)
    this.#loaded.delete(key)
    return prefix
  }

  /** Saves the high watermarks of `replicas` periodically, and on disposal. */
  start(replicas: () => Iterable<LocalReplica>): void {
    this.#replicas = replicas
    this.#schedule(replicas)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const replicas = this.#replicas
    this.#replicas = undefined
    this.#timer?.cancel()
    await this.#saving
    if (replicas !== undefined) await this.#save(replicas())
  }

  get #path(): string {
    return `${this.#options.directory}/${fileName}`
  }

  #schedule(replicas: () => Iterable<LocalReplica>): void {
    const { clock, intervalMs } = this.#options
    this.#timer = clock.setTimer(intervalMs, () => {
      this.#saving = this.#save(replicas()).then(() => {
        if (this.#replicas !== undefined) this.#schedule(replicas)
      })
    })
  }

  async #save(replicas: Iterable<LocalReplica>): Promise<void> {
    const { fileSystem, clock, logger } = this.#options
    const slicer = new TimeSlicer(clock)
    let content = ''
    for (const { topicId, partition, committed } of replicas) {
      if (slicer.shouldYield()) await slicer.yield()
      if (committed === undefined) continue
      content += `${topicPartitionKey(topicId, partition)} ${committed.epoch} ${committed.endOffset}\n`
    }
    if (content === this.#content) return
    try {
      await replaceFile(fileSystem, this.#path, withChecksum(content))
      this.#content = content
    } catch (error) {
      if (!(error instanceof FileSystemError)) throw error
      logger.warn('high-watermarks-not-saved', { err: error })
    }
  }
}

/** Older versions write no checksum. Undefined unless every line is well-formed. */
function baselineText(content: Buffer): string | undefined {
  const text = content.toString()
  const lines = text.split('\n')
  return lines.pop() === '' && lines.every((line) => linePattern.test(line)) ? text : undefined
}
