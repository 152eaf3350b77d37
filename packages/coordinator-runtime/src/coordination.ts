/**
 * Runs a coordinator in one partition, while this broker leads it: rebuilds the core from the log, writes its records, and holds its
 * answers until these are committed. The records of one turn of the event loop form one batch.
 */
import type { Clock, Logger, Timer } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { batchesOf, isControl, readBatchHeader, recordsOf } from '@naru/records'
import type {
  Answer,
  CoordinatorCore,
  CoordinatorLog,
  Moment,
  RecordCodec,
} from './coordinator-core.ts'
import { type EncodedRecord, encodeBatches } from './record-batches.ts'

export interface CoordinationOptions<C, R> {
  readonly core: C
  readonly codec: RecordCodec<R>
  readonly log: CoordinatorLog
  readonly clock: Clock
  readonly logger: Logger
  /**
   * Called once, after an exception has ended this instance. The core may be half updated, but none
   * of that has reached the log, so a new instance can load from it.
   */
  readonly onFailed: (error: unknown, phase: 'loading' | 'running') => void
}

type Command<C, T> = (core: C, answer: Answer<T>, at: Moment) => void

/** How long requests wait while the log is being read. Most logs take less, and a retry would take longer. */
const patienceMs = 500

export class Coordination<C extends CoordinatorCore<R>, R> {
  readonly #options: CoordinationOptions<C, R>
  /** Commands whose clients have no answer yet. */
  readonly #asked = new Set<Answer<never>>()
  /** Requests that wait for the log. Undefined once it is read. */
  #early: (() => void)[] | undefined = []
  #isPatient = true
  #records: EncodedRecord[] = []
  #answers: ((failed?: KafkaError) => void)[] = []
  #isWriteDue = false
  /** Behind the last batch of this coordinator. */
  #endOffset: bigint
  #timer: { readonly dueMs: number; readonly timer: Timer } | undefined
  #isOver = false

  constructor(options: CoordinationOptions<C, R>) {
    this.#options = options
    this.#endOffset = options.log.logEndOffset
    const patience = options.clock.setTimer(patienceMs, () => this.#refuseEarly())
    this.#load()
      .catch((error: unknown) => this.#fail(error, 'loading'))
      .finally(() => patience.cancel())
  }

  /** Resolves with the answer of the core when the records before it are committed. */
  ask<T>(command: Command<C, T>): Promise<T | KafkaError> {
    if (this.#isOver) return Promise.resolve(kafkaErrors.NOT_COORDINATOR)
    if (this.#early !== undefined && !this.#isPatient) {
      return Promise.resolve(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
    }
    return new Promise((resolve) => {
      const answer = (result: T | KafkaError) => {
        if (this.#asked.delete(answer)) resolve(result)
      }
      this.#asked.add(answer)
      const run = () => this.#run(() => command(this.#options.core, answer, this.#moment), answer)
      if (this.#early === undefined) run()
      else this.#early.push(run)
    })
  }

  /** The leadership is over. Waiting requests are told to look for the new coordinator. */
  end(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#timer?.timer.cancel()
    for (const answer of [...this.#asked]) answer(kafkaErrors.NOT_COORDINATOR)
  }

  async #load(): Promise<void> {
    const { core, codec, log, clock, logger } = this.#options
    const startMs = clock.monotonic()
    const endOffset = this.#endOffset
    let count = 0
    let offset = log.logStartOffset
    while (offset < endOffset) {
      const bytes = await log.read(offset)
      if (this.#isOver) return
      // Compaction may have left nothing at the end.
      if (bytes.length === 0) break
      for (const batch of batchesOf(bytes)) {
        const header = readBatchHeader(batch)
        if (!isControl(header.attributes)) {
          for (const { key, value } of recordsOf(batch, header)) {
            const record = key === null ? undefined : codec.decode(key, value)
            if (record !== undefined) core.replay(record)
            count++
          }
        }
        offset = header.lastOffset + 1n
      }
    }
    const early = this.#early ?? []
    this.#early = undefined
    core.begin(this.#moment)
    this.#settle()
    for (const run of early) run()
    logger.info('coordinator-loaded', {
      records: count,
      ms: Math.round(clock.monotonic() - startMs),
    })
  }

  #refuseEarly(): void {
    if (this.#early === undefined) return
    this.#isPatient = false
    this.#early = []
    for (const answer of [...this.#asked]) answer(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
  }

  /** Runs one step of the core. If it throws, only its own request gets a non-retriable error. */
  #run(step: () => void, answer?: Answer<never>): void {
    if (this.#isOver) return
    try {
      step()
      this.#settle()
    } catch (error) {
      answer?.(kafkaErrors.UNKNOWN_SERVER_ERROR)
      this.#fail(error, 'running')
    }
  }

  #fail(error: unknown, phase: 'loading' | 'running'): void {
    if (this.#isOver) return
    this.end()
    this.#options.onFailed(error, phase)
  }

  /** Takes and encodes the output of the core. It is written at the end of this turn. */
  #settle(): void {
    if (this.#isOver) return
    const { core, codec, clock } = this.#options
    const { records, answers } = core.take()
    for (const record of records) this.#records.push(codec.encode(record))
    for (const answer of answers) this.#answers.push(answer)
    this.#await(core.nextDeadlineMs)
    if (this.#records.length === 0) this.#write()
    else if (!this.#isWriteDue) {
      this.#isWriteDue = true
      clock.afterTurn(() => {
        this.#isWriteDue = false
        this.#write()
      })
    }
  }

  #write(): void {
    const answers = this.#answers
    const records = this.#records
    this.#answers = []
    this.#records = []
    if (this.#isOver || answers.length + records.length === 0) return
    const { log, clock } = this.#options
    for (const batch of encodeBatches(records, clock.now())) {
      const endOffset = log.append(batch)
      if (endOffset === undefined) {
        // The core is ahead of the log now, and useless. The next coordinator reads the log.
        this.end()
        return
      }
      this.#endOffset = endOffset
    }
    log.whenCommitted(this.#endOffset, (error) => {
      const failed = error === undefined ? undefined : kafkaErrors.COORDINATOR_NOT_AVAILABLE
      for (const answer of answers) answer(failed)
    })
  }

  #await(dueMs: number): void {
    const { clock, core } = this.#options
    if (this.#timer !== undefined && this.#timer.dueMs <= dueMs) return
    this.#timer?.timer.cancel()
    this.#timer = undefined
    if (dueMs === Number.POSITIVE_INFINITY) return
    const timer = clock.setTimer(Math.max(0, dueMs - clock.monotonic()), () => {
      this.#timer = undefined
      this.#run(() => core.expire(this.#moment))
    })
    this.#timer = { dueMs, timer }
  }

  get #moment(): Moment {
    const { clock } = this.#options
    return { nowMs: clock.monotonic(), timestampMs: clock.now() }
  }
}
