/** A log directory on a simulated disk, with a reference model of each log. */
import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk } from '@naru/fakes'
import { type CompressionType, encodeBatch, readBatchHeader } from '@naru/records'
import type { FlushMode, Log } from '../index.ts'
import { LogCompactor, LogDirectory, OpenFiles } from '../index.ts'
import type { LogDirectoryOptions } from '../log-directory-options.ts'
import { valuesIn } from './log-audit.ts'
import { LogChecker, type LossTolerance } from './log-checker.ts'
import { LogModel } from './log-model.ts'
import { randomSizes, type Sizes } from './log-sizes.ts'
import { type AppendedRecord, RandomInputs } from './random-inputs.ts'

export const config = {
  segmentBytes: 6_000,
  segmentMs: 604_800_000,
  segmentIndexBytes: 10_485_760,
  indexIntervalBytes: 500,
  retentionMs: -1,
  retentionBytes: -1,
  fileDeleteDelayMs: 50,
}
const flushModes: readonly FlushMode[] = ['ack', 'async', 'never']
export const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'

interface AppendedBatch {
  /** Maximum value size per record. */
  readonly valueBytes?: number
  readonly timestampMs?: number
  readonly records?: readonly AppendedRecord[]
  readonly compression?: CompressionType
}

export class LogEnvironment {
  readonly random: SeededRandom
  readonly clock = new SimulatedClock()
  readonly disk: SimulatedDisk
  /** Includes logs whose creation or deletion is in flight. */
  readonly models = new Map<string, LogModel>()
  directory!: LogDirectory
  offline: Error | undefined
  /** Set when faults are injected, so that going offline is not a violation. */
  mayFail = false
  /** Takes effect at the next startup. */
  overrides: Partial<
    Pick<
      LogDirectoryOptions,
      'slicer' | 'reserve' | 'logger' | 'onTruncated' | 'clock' | 'clusterTime'
    >
  > = {}
  readonly #sizes: Sizes
  readonly #checker: LogChecker = new LogChecker(this)
  readonly #inFlight = new Set<Promise<void>>()
  readonly #compacting = new WeakSet<Log>()
  readonly #inputs: RandomInputs
  readonly #maxKeyBytes: number
  #serial = 0

  constructor(
    seed: number,
    { foldsCase = false, ...sizes }: Partial<Sizes & { foldsCase: boolean }> = {},
  ) {
    this.random = new SeededRandom(seed)
    this.disk = new SimulatedDisk(this.clock, this.random.split(), { foldsCase })
    this.#sizes = { ...randomSizes(this.random), ...sizes }
    this.#inputs = new RandomInputs(this.random)
    this.#maxKeyBytes = this.random.pick([12_600, 1 << 20])
  }

  /** Has the work that visits every log pause at random, for as long as several flushes take. */
  pauseBetweenLogs(): void {
    const random = this.random.split()
    const slicer = {
      shouldYield: () => random.chance(0.3),
      yield: () => this.clock.sleep(random.pick([0, 1, 10])),
    }
    this.overrides = { ...this.overrides, slicer }
  }

  /** Opens and recovers the directory, as a new process would. */
  async open(): Promise<void> {
    this.offline = undefined
    await this.clock.drive(this.disk.makeDirectory('/data'))
    await this.clock.drive(this.disk.syncDirectory('/'))
    this.directory = await this.clock.drive(this.#open())
    await this.#checker.reconcile()
  }

  /** Begins a startup that the caller will interrupt. It must fail if any disk operation fails. */
  beginStartup(): void {
    this.#spawn('start', async () => {
      const hasStarted = await this.#open().then(
        () => true,
        (error: unknown) => {
          if (this.disk.failures.length === 0) throw error
          return false
        },
      )
      if (hasStarted && this.disk.failures.length > 0) {
        throw new Error(`Startup succeeded despite ${this.disk.failures}`)
      }
    })
  }

  /** Kills the process. The page cache survives. */
  crash(): void {
    this.disk.crash()
    this.#inFlight.clear()
  }

  losePower(): void {
    this.disk.losePower()
    this.#inFlight.clear()
    this.#checker.onPowerLoss()
  }

  /** Shuts down cleanly, which makes all confirmed records durable in every flush mode. */
  async close(): Promise<void> {
    const { logs } = this.directory
    await this.clock.drive(this.directory.close())
    for (const [name, log] of logs) {
      this.models.get(name)?.confirm(Number(log.confirmedOffset), 'ack')
    }
  }

  /** Begins a clean shutdown. */
  beginClose(): void {
    this.#spawn('stop', () => this.directory.close())
  }

  log(name: string): Log {
    return this.directory.logs.get(name) as Log
  }

  /** Whether the log is created, loaded and not being deleted. */
  isLive(name: string): boolean {
    return this.models.get(name)?.state === 'live' && this.log(name).isLoaded
  }

  isJournaled(name: string): boolean {
    return this.log(name).flushMode === 'ack'
  }

  /** Begins creating a log. */
  create(
    name: string,
    flushMode = this.random.pick(flushModes),
    first = this.random.pick([0, this.random.below(1_000)]),
  ): void {
    const model = new LogModel(first)
    this.models.set(name, model)
    this.#spawn(`creation of ${name}`, async () => {
      const firstOffset = BigInt(first)
      const request = { name, topicId, firstOffset, flushMode, config }
      const log = await this.directory.createLog(request)
      model.logId = log.logId.toString('hex')
      await this.#checker.loadAndTrack(name, log, model)
      model.state = 'live'
    })
  }

  /** Begins deleting a log. */
  delete(name: string): void {
    const model = this.#model(name)
    model.state = 'deleting'
    this.#spawn(`deletion of ${name}`, async () => {
      await this.directory.deleteLog(this.log(name))
      this.models.delete(name)
    })
  }

  /** Appends a small batch to the log and its model. */
  append(
    name: string,
    {
      valueBytes = 600,
      timestampMs = this.clock.now(),
      records: explicitRecords,
      compression,
    }: AppendedBatch = {},
  ): void {
    const log = this.log(name)
    if (log.isTruncating) return
    const model = this.#model(name)
    const timestamp = BigInt(timestampMs)
    const serial = ++this.#serial
    const records = explicitRecords ?? this.#inputs.records(serial, valueBytes)
    model.append(serial, records)
    if (this.random.chance(0.05)) model.leaderEpoch++
    const batch = encodeBatch(
      records.map(({ key, value }) => ({
        key: Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
        headers: [],
        timestamp,
      })),
      {
        baseOffset: log.logEndOffset,
        leaderEpoch: model.leaderEpoch,
        baseSequence: serial,
        compression: compression ?? this.random.pick(['none', 'none', 'none', 'gzip']),
      },
    )
    const header = readBatchHeader(batch)
    log.append(batch, header)
    this.#checker.derivedStateOf(name)?.replay(header)
  }

  /** Begins advancing the log start offset, by default to a random offset. */
  advanceStartOffset(name: string, to = this.#inputs.offset(this.log(name))): void {
    const model = this.#model(name)
    if (model.truncationOffset !== undefined) return
    model.beginAdvanceStart(to)
    this.#spawn(`start offset advance of ${name} to ${to}`, async () => {
      await this.directory.advanceStartOffset(this.log(name), BigInt(to))
      model.completeAdvanceStart(to)
    })
  }

  /**
   * Begins expiring all records as retention would: rolls, then advances the start offset to the
   * end.
   */
  expireAll(name: string): void {
    const log = this.log(name)
    if (log.confirmedOffset !== log.logEndOffset || log.isTruncating) return
    log.roll()
    this.advanceStartOffset(name, Number(log.logEndOffset))
  }

  /** Begins truncating a log, by default at a random offset. */
  truncate(
    name: string,
    to = this.#inputs.truncationOffset(this.log(name), this.#model(name)),
  ): void {
    const log = this.log(name)
    const model = this.#model(name)
    if (model.truncationOffset !== undefined || model.start !== model.maxStartOffset) return
    const boundary = model.boundaryAt(to)
    const { truncationCount } = log
    model.beginTruncation(boundary)
    this.#spawn(`truncation of ${name} to ${to}`, async () => {
      const end = Number(await this.directory.truncate(log, BigInt(to)))
      if (model.state !== 'live') return
      if (end !== boundary) throw new Error(`Log end offset is ${end}, expected ${boundary}`)
      if (model.resetOffset !== undefined) model.completeReset(log.logId.toString('hex'))
      else model.completeTruncation({ hasTruncated: log.truncationCount > truncationCount })
      this.#onTruncated(name, log, model)
    })
  }

  /** Begins resetting a log to start at `offset`. */
  reset(name: string, offset: number): void {
    const log = this.log(name)
    const model = this.#model(name)
    if (model.truncationOffset !== undefined || model.start !== model.maxStartOffset) return
    model.beginReset(offset)
    this.#spawn(`reset of ${name} at ${offset}`, async () => {
      await this.directory.truncateFullyAndStartAt(log, BigInt(offset))
      if (model.state !== 'live') return
      model.completeReset(log.logId.toString('hex'))
      this.#onTruncated(name, log, model)
    })
  }

  /** Begins compacting all confirmed segments, unless a compaction is in flight. */
  compact(name: string): void {
    const log = this.log(name)
    const model = this.#model(name)
    if (this.#compacting.has(log)) return
    const endOffset = log.segments.findLast(({ baseOffset }) => baseOffset <= log.confirmedOffset)
    const end = endOffset?.baseOffset ?? 0n
    model.maxCompactedOffset = Math.max(model.maxCompactedOffset, Number(end))
    this.#compacting.add(log)
    this.#spawn(`compaction of ${name}`, async () => {
      const newest = this.#checker.derivedStateOf(name)?.newest
      const job = {
        limits: {
          maxKeyBytes: this.#maxKeyBytes,
          loadFactor: 0.9,
          bufferBytes: 4_000,
          maxHeldBytes: 1 << 20,
          maxBytesPerSecond: Number.MAX_VALUE,
        },
        seed: this.random.bytes(8),
        producerBatchOffsets: newest === undefined ? [] : [BigInt(newest)],
        markerEpochs: new BigInt64Array(),
        hasLaggingReplica: false,
        nowMs: this.clock.now(),
        deleteRetentionMs: this.random.pick([0, 1_000]),
        endOffset: end,
      }
      await this.directory.compact(log, job, new LogCompactor(this.disk, this.clock))
      this.#compacting.delete(log)
    })
  }

  /** Begins a flush mode change. */
  changeFlushMode(name: string): void {
    const log = this.log(name)
    const model = this.#model(name)
    if (model.isSwitching) return
    model.isSwitching = true
    const mode = this.random.pick(flushModes.filter((candidate) => candidate !== log.flushMode))
    this.#spawn(`flush mode change of ${name} to ${mode}`, async () => {
      await this.directory.setFlushMode(log, mode)
      model.isSwitching = false
      model.confirm(Number(log.confirmedOffset), mode)
    })
  }

  checkpoint(): void {
    this.#spawn('checkpoint', () => this.directory.checkpoint())
  }

  /** Begins a read, by default from a random offset. */
  read(name: string, offset = this.#inputs.offset(this.log(name))): void {
    const log = this.log(name)
    const model = this.#model(name)
    const upTo = log.confirmedOffset
    if (BigInt(offset) === upTo) return
    const maxBytes = 1 + this.random.below(3_000)
    const { truncationCount, isTruncating } = log
    this.#spawn(`read of ${name} at ${offset}`, async () => {
      const bytes = await log.read({ offset: BigInt(offset), maxBytes, upTo, minOneBatch: true })
      if (model.state !== 'live' || log.logStartOffset > BigInt(offset)) return
      const values = valuesIn(bytes)
      const isTruncated = isTruncating || log.isTruncating || log.truncationCount > truncationCount
      if (values.size === 0 && isTruncated) return
      if (!values.has(offset) && !model.mayBeCompacted(offset))
        throw new Error(`Missing record at offset ${offset}`)
      for (const [recordOffset, value] of values) {
        if (model.valueAt(recordOffset) !== value)
          throw new Error(`Unexpected record at offset ${recordOffset}`)
      }
    })
  }

  /** Stays idle long enough for the directory to flush and checkpoint. */
  async idle(): Promise<void> {
    await this.clock.drive(this.clock.sleep(2_500))
  }

  /** Runs up to `count` simulation steps. */
  async run(count: number): Promise<void> {
    await this.clock.settle()
    for (let i = 0; i < count; i++) if (!(await this.clock.step())) return
  }

  /** Runs the simulation until `condition` holds. */
  async until(condition: () => boolean, maxSteps = 5_000): Promise<void> {
    for (let i = 0; i < maxSteps && !condition(); i++) await this.clock.step()
    if (!condition()) throw new Error(`Condition not met within ${maxSteps} steps`)
  }

  /** Runs the simulation until all appends are confirmed. */
  async waitForConfirmation(): Promise<void> {
    const logs = [...this.directory.logs.values()]
    await this.until(() => logs.every((log) => log.confirmedOffset === log.logEndOffset))
  }

  /** Waits for all in-flight operations. */
  async settle(): Promise<void> {
    await this.clock.drive(Promise.all(this.#inFlight))
  }

  /** Returns the violations since the last audit. See {@link LogChecker.audit}. */
  audit(toleranceOf: (name: string) => LossTolerance = () => 'nothing'): Promise<string[]> {
    return this.#checker.audit(toleranceOf)
  }

  #onTruncated(name: string, log: Log, model: LogModel): void {
    if (this.random.chance(0.5)) model.leaderEpoch++
    this.#checker.verifyTruncation(name, log, model)
  }

  #open(): Promise<LogDirectory> {
    return LogDirectory.open({
      path: '/data',
      fileSystem: this.disk,
      clock: this.clock,
      random: this.random,
      logger: silentLogger,
      openFiles: new OpenFiles(this.disk, 100),
      ...this.#sizes,
      ...this.overrides,
      configOf: () => config,
      onOffline: (error) => {
        this.offline = error
        if (!this.mayFail) this.#checker.report(error.message)
      },
    })
  }

  #model(name: string): LogModel {
    return this.models.get(name) as LogModel
  }

  /** Runs `task` in the background. It never completes if the process is killed first. */
  #spawn(description: string, task: () => Promise<void>): void {
    const inFlight = task()
      .catch((error: unknown) => {
        if (this.offline === undefined) this.#checker.report(`${description}: ${error}`)
      })
      .finally(() => this.#inFlight.delete(inFlight))
    this.#inFlight.add(inFlight)
  }
}
