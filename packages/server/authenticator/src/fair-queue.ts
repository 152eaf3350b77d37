import { kafkaErrors, type Result } from '@naru/model'

const defaultLimits = { maxTasks: 4_096, maxTasksPerAddress: 512 }
const overloaded = kafkaErrors.THROTTLING_QUOTA_EXCEEDED.withMessage(
  'Too many logins are waiting to be verified',
).withDetails({ retryAfterMs: 1_000 })

/** Runs one task at a time, round-robin by address, so a flood delays mostly its own source. */
export class FairQueue {
  readonly #limits: typeof defaultLimits
  /** The first address is next. */
  readonly #waiting = new Map<string, (() => Promise<void>)[]>()
  #count = 0

  constructor(limits = defaultLimits) {
    this.#limits = limits
  }

  run<T>(clientAddress: string, task: () => Promise<Result<T>>): Promise<Result<T>> {
    const { maxTasks, maxTasksPerAddress } = this.#limits
    const tasks = this.#waiting.get(clientAddress) ?? []
    if (this.#count >= maxTasks || tasks.length >= maxTasksPerAddress) {
      return Promise.resolve(overloaded)
    }
    return new Promise((resolve, reject) => {
      tasks.push(() => task().then(resolve, reject))
      this.#waiting.set(clientAddress, tasks)
      if (this.#count++ === 0) void this.#drain()
    })
  }

  async #drain(): Promise<void> {
    for (const [address, tasks] of this.#waiting) {
      await tasks.shift()?.()
      this.#count--
      this.#waiting.delete(address)
      if (tasks.length > 0) this.#waiting.set(address, tasks)
    }
  }
}
