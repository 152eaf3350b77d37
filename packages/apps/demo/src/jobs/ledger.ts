/** The jobs of `naru demo queue`, and the bookkeeping that does not rely on the brokers. */

import type { ClusterAccess } from '../cluster/connection.ts'

export interface QueueSettings extends ClusterAccess {
  /** The group id, and part of the topic names. */
  readonly name: string
  /** Whether handlers return before their jobs are done, which loses jobs. */
  readonly acceptsEarly: boolean
}

export const jobsTopic = ({ name }: QueueSettings) => `${name}-jobs`
export const deadLetterTopic = ({ name }: QueueSettings) => `dlq.${name}`

/** A poison job always fails, and a flaky one fails on its first attempt. */
export function kindOf(job: number): 'poison' | 'slow' | 'flaky' | 'plain' {
  if (job % 50 === 1) return 'poison'
  if (job % 25 === 2) return 'slow'
  return job % 10 === 3 ? 'flaky' : 'plain'
}

export interface JobAudit {
  readonly jobs: number
  readonly completed: number
  /** Jobs that were completed more than once, which at-least-once delivery allows. */
  readonly repeated: number
  readonly deadLettered: number
  readonly poison: number
  /** Jobs that were neither completed nor dead-lettered. */
  readonly unaccounted: readonly number[]
}

export class Ledger {
  readonly #submitted: number[] = []
  readonly #completions = new Map<number, number>()

  submit(job: number): void {
    this.#submitted.push(job)
  }

  complete(job: number): void {
    this.#completions.set(job, (this.#completions.get(job) ?? 0) + 1)
  }

  audit(deadLetters: ReadonlySet<number>): JobAudit {
    const jobs = this.#submitted
    const completionsOf = (job: number) => this.#completions.get(job) ?? 0
    const unfinished = jobs.filter((job) => completionsOf(job) === 0)
    return {
      jobs: jobs.length,
      completed: jobs.length - unfinished.length,
      repeated: jobs.filter((job) => completionsOf(job) > 1).length,
      deadLettered: unfinished.filter((job) => deadLetters.has(job)).length,
      poison: jobs.filter((job) => kindOf(job) === 'poison').length,
      unaccounted: unfinished.filter((job) => !deadLetters.has(job)),
    }
  }
}
