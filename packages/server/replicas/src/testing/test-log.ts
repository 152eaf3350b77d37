import { type LogFields, silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk } from '@naru/fakes'
import { type Log, LogCompactor, LogDirectory, OpenFiles } from '@naru/log'
import type { CompactionConfig } from '@naru/model'
import {
  assignOffset,
  type BatchOptions,
  encodeBatch,
  encodeMarker,
  readBatchHeader,
} from '@naru/records'
import { CompactionTask } from '../cleanup/compaction-task.ts'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { PartitionState } from '../partitions/partition-state.ts'

const name = 'orders-0'
const journal = { fileCount: 3, fileBytes: 16 << 10, maxFileBytes: 16 << 10, maxFileCount: 3 }
const config = {
  segmentBytes: 4_000,
  segmentMs: 60_000,
  segmentIndexBytes: 1 << 20,
  indexIntervalBytes: 200,
  retentionMs: -1,
  retentionBytes: -1,
  fileDeleteDelayMs: 0,
}

/** One log with its producer state and epoch cache, on a simulated disk. */
export class TestLog {
  readonly clock: SimulatedClock
  readonly random = new SeededRandom(1)
  readonly disk: SimulatedDisk
  readonly state = new PartitionState()
  /** The events that the log directory has logged about files, as `EVENT FILE`. */
  readonly fileEvents: string[] = []
  directory!: LogDirectory
  log!: Log
  hasLaggingReplica = false
  isClockConfirmed = true

  private constructor(clock: SimulatedClock) {
    this.clock = clock
    this.disk = new SimulatedDisk(clock, this.random)
  }

  static async open(clock = new SimulatedClock()): Promise<TestLog> {
    const test = new TestLog(clock)
    await test.clock.drive(test.#open())
    return test
  }

  async restart(whileStopped?: () => Promise<void>): Promise<void> {
    await this.clock.drive(this.directory.close())
    if (whileStopped) await this.clock.drive(whileStopped())
    await this.clock.drive(this.#open())
  }

  /** Appends one record, and waits until it is written. */
  async append(key: string, timestamp: bigint, options: BatchOptions = {}): Promise<Buffer> {
    const { log } = this
    const record = { key: Buffer.from(key), value: Buffer.from('v'), headers: [], timestamp }
    const batch = encodeBatch([record], {
      baseOffset: log.logEndOffset,
      leaderEpoch: 0,
      ...options,
    })
    return this.write(batch)
  }

  async appendMarker(producerId: bigint, isCommit: boolean, producerEpoch = 0): Promise<void> {
    const batch = encodeMarker({ producerId, producerEpoch, isCommit, coordinatorEpoch: 0 }, 1n)
    const leaderEpoch = this.state.epochs.latest ?? 0
    assignOffset(batch, 0, { baseOffset: this.log.logEndOffset, leaderEpoch })
    await this.write(batch)
  }

  async write(batch: Buffer): Promise<Buffer> {
    const { log } = this
    const header = readBatchHeader(batch)
    log.append(batch, header)
    this.state.replay(header, batch)
    while (log.confirmedOffset < log.logEndOffset) await this.advance(1)
    return batch
  }

  /** Runs one round of the cleaner, and rejects if that logs an error. */
  clean(policy: Partial<CompactionConfig> = {}): Promise<void> {
    const { clock, random, disk, log, directory } = this
    const defaults = { minLagMs: 0, maxLagMs: Infinity, minDirtyRatio: 0, deleteRetentionMs: 0 }
    const replica = {
      log,
      directory,
      isOnline: true,
      deps: {
        clusterTime: { expiryTimeMs: () => (this.isClockConfirmed ? clock.now() : -Infinity) },
      },
      config: { compaction: { ...defaults, ...policy } },
      open: async () => {},
      readable: () => ({ isLeader: true, lastStableOffset: this.lastStableOffset() }),
      producers: async () => this.state.producers,
    } as unknown as LocalReplica
    const error = (event: string, cause: unknown) => {
      throw new Error(event, { cause })
    }
    const task = new CompactionTask({
      partitions: {
        *all() {
          yield replica
        },
      },
      clock,
      random,
      logger: { ...silentLogger, error },
      cleanerConfig: () => ({
        intervalMs: 0,
        threads: 1,
        limits: {
          maxKeyBytes: 1 << 20,
          loadFactor: 0.9,
          bufferBytes: 4_000,
          maxHeldBytes: 1 << 20,
          maxBytesPerSecond: 1e9,
        },
      }),
      hasLaggingReplica: () => this.hasLaggingReplica,
      openCompactor: () => new LogCompactor(disk, clock),
    })
    return clock.drive(task.runOnce())
  }

  lastStableOffset(highWatermark = this.log.confirmedOffset): bigint {
    return this.state.producers.unstable.advance(this.log.logStartOffset, highWatermark)
  }

  advance(ms: number): Promise<void> {
    return this.clock.drive(this.clock.sleep(ms))
  }

  async #open(): Promise<void> {
    const { clock, random, disk } = this
    const record = (event: string, { file }: LogFields = {}) => {
      if (file !== undefined) this.fileEvents.push(`${event} ${file}`)
    }
    await disk.makeDirectory('/data')
    this.directory = await LogDirectory.open({
      path: '/data',
      fileSystem: disk,
      clock,
      random,
      logger: { ...silentLogger, info: record, warn: record, error: record },
      openFiles: new OpenFiles(disk, 100),
      journal,
      configOf: () => config,
      onOffline: (error) => {
        throw error
      },
    })
    const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
    this.log =
      this.directory.logs.get(name) ??
      (await this.directory.createLog({ name, topicId, firstOffset: 0n, flushMode: 'ack', config }))
    await this.directory.load(this.log, this.state)
  }
}
