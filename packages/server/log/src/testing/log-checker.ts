import type { SimulatedClock, SimulatedDisk } from '@naru/fakes'
import type { Log, LogDirectory } from '../index.ts'
import { inspectDerived, inspectLog } from './log-audit.ts'
import type { LogModel } from './log-model.ts'
import { NewestBatches } from './newest-batches.ts'

/** The data loss that an audit accepts, given the injected faults. */
export type LossTolerance = 'nothing' | 'reported loss' | 'flagged loss' | 'any loss'

interface Environment {
  readonly clock: SimulatedClock
  readonly disk: SimulatedDisk
  /** Replaced at each restart. */
  readonly directory: LogDirectory
  readonly models: Map<string, LogModel>
}

/** Checks the logs of a directory against their models, and collects the violations. */
export class LogChecker {
  readonly #env: Environment
  readonly #derived = new Map<string, NewestBatches>()
  readonly #violations: string[] = []
  #hasLostPower = false

  constructor(env: Environment) {
    this.#env = env
  }

  report(violation: string): void {
    this.#violations.push(violation)
  }

  onPowerLoss(): void {
    this.#hasLostPower = true
  }

  derivedStateOf(name: string): NewestBatches | undefined {
    return this.#derived.get(name)
  }

  /** Matches the models with the logs of a recovered directory, and loads the logs. */
  async reconcile(): Promise<void> {
    for (const [name, log] of [...this.#env.directory.logs]) await this.#adopt(name, log)
    for (const [name, model] of [...this.#env.models]) {
      const exists = this.#env.directory.logs.has(name)
      if (!exists && model.state !== 'live') this.#env.models.delete(name)
    }
  }

  async #adopt(name: string, log: Log): Promise<void> {
    const model = this.#env.models.get(name)
    if (model === undefined) {
      this.#violations.push(`${name}: deleted log reappeared`)
      await this.#env.clock.drive(this.#env.directory.deleteLog(log))
      return
    }
    const logId = log.logId.toString('hex')
    model.logId ??= logId
    model.isSwitching = false
    if (model.resetOffset !== undefined && model.logId !== logId) model.completeReset(logId)
    if (model.logId !== logId)
      this.#violations.push(`${name}: log id is ${logId}, expected ${model.logId}`)
    model.state = 'live'
    await this.#env.clock.drive(this.loadAndTrack(name, log, model))
  }

  async loadAndTrack(name: string, log: Log, model: LogModel): Promise<void> {
    const derived = new NewestBatches()
    this.#derived.set(name, derived)
    await this.#env.directory.load(log, derived)
    log.onConfirmed = () => {
      const { failures } = this.#env.disk
      if (failures.length > 0)
        this.#violations.push(`${name}: append acknowledged after ${failures}`)
      model.confirm(Number(log.confirmedOffset), log.flushMode)
    }
  }

  /** Verifies the in-memory state immediately after a truncation or reset. */
  verifyTruncation(name: string, log: Log, model: LogModel): void {
    const ends = [log.confirmedOffset, log.logEndOffset, log.writtenEnd.endOffset].map(Number)
    if (ends.some((end) => end !== model.end))
      throw new Error(`End offsets are ${ends}, expected ${model.end}`)
    const violations = inspectDerived(log, model, this.#derived.get(name) as NewestBatches)
    this.#violations.push(...violations.map((violation) => `${name}: ${violation}`))
  }

  /**
   * Verifies every log against its model after recovery: durable records exist unchanged at their
   * offsets, and no record exists that was never appended. The recovered state becomes the new
   * baseline.
   */
  async audit(toleranceOf: (name: string) => LossTolerance): Promise<string[]> {
    const violations = this.#violations.splice(0)
    for (const [name, model] of this.#env.models) {
      const logViolations = await this.#inspect(name, model, toleranceOf(name))
      violations.push(...logViolations.map((violation) => `${name}: ${violation}`))
    }
    this.#hasLostPower = false
    return violations
  }

  async #inspect(name: string, model: LogModel, tolerance: LossTolerance): Promise<string[]> {
    const log = this.#env.directory.logs.get(name)
    if (log === undefined) return tolerance === 'any loss' ? [] : ['log is missing']
    if (tolerance === 'flagged loss' && !log.isCorrupt) return ['log is not marked corrupt']
    if (!log.isLoaded) return tolerance === 'nothing' ? ['log failed to load'] : []
    const requiredEnd = model.requiredEnd({ hasLostPower: this.#hasLostPower })
    const isStartSettled =
      model.start === model.maxStartOffset && this.#env.directory.start.kind === 'crash'
    const { unexpected, missing, isReported } = await this.#env.clock.drive(
      inspectLog(log, model, requiredEnd),
    )
    const isPartiallyReset = log.isCorrupt && model.mayBePartiallyReset
    model.adopt({ start: Number(log.logStartOffset), end: Number(log.logEndOffset) })
    if (tolerance === 'any loss' || (tolerance !== 'nothing' && isReported)) return [...unexpected]
    const logViolations = isPartiallyReset ? [...unexpected] : [...unexpected, ...missing]
    if (isStartSettled && log.hasSegmentBelowStart) {
      // Retention would do the same.
      await this.#env.clock.drive(this.#env.directory.advanceStartOffset(log, log.logStartOffset))
      if (log.hasSegmentBelowStart) {
        logViolations.push(
          `segment ${log.segments[0]?.baseOffset} remains below the log start offset`,
        )
      }
    }
    if (tolerance !== 'nothing') return logViolations
    if (isPartiallyReset) await this.#resetCorruptLog(log, model)
    else if (isReported) logViolations.push('log is unexpectedly marked corrupt')
    return logViolations.concat(
      inspectDerived(log, model, this.#derived.get(name) as NewestBatches),
    )
  }

  /** Resets a corrupt log, as a broker does after reporting it to the controller. */
  async #resetCorruptLog(log: Log, model: LogModel): Promise<void> {
    log.isCorrupt = false
    const end = log.logEndOffset
    model.beginReset(Number(end))
    await this.#env.clock.drive(this.#env.directory.truncateFullyAndStartAt(log, end))
    model.completeReset(log.logId.toString('hex'))
  }
}
