import type { LateRecord, TaskOptions } from './ports.ts'
import type { Step, StepRunner } from './step-runner.ts'

/** Counts the late records of a task, and reports each of them once. */
export class LateRecords {
  readonly #options: TaskOptions
  readonly #runner: StepRunner
  #reported: Step | undefined

  constructor(options: TaskOptions, runner: StepRunner) {
    this.#options = options
    this.#runner = runner
  }

  /** Like any effect of the current step, the report is void if the step fails. */
  add(operator: string, timestamp: number, reason?: LateRecord['reason'], count = 1): void {
    const runner = this.#runner
    const { lateRecordTopic: topic, onLateRecord } = this.#options
    const step = runner.current
    runner.count('lateRecords', count)
    if (step?.position === undefined || step === this.#reported) return
    this.#reported = step
    runner.onRollback(() => {
      this.#reported = undefined
    })
    const late: LateRecord = {
      ...step.position,
      operator,
      timestamp,
      ...(reason && { reason }),
      ...(count > 1 && { count }),
    }
    if (onLateRecord !== undefined) {
      runner.defer([{ position: undefined, timestamp, run: () => onLateRecord(late) }])
    }
    if (topic === undefined || step.payload === undefined) return
    const { key, value, headers } = step.payload()
    const details = Object.entries(late).map(([name, detail]) => ({
      key: `__streams.late.${name}`,
      value: Buffer.from(String(detail)),
    }))
    // With its own timestamp, retention could delete the record at once.
    const now = this.#options.clock.now()
    const allHeaders = [...headers, ...details]
    runner.send({ topic, partition: undefined, key, value, timestamp: now, headers: allHeaders })
  }
}
