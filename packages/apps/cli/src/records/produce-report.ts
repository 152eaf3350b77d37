/** Tracks the outcome of each input line: written, rejected or unknown. */

import { pluralize } from '@naru/base'
import type { Failure } from '@naru/cli-kit'
import { NaruError, type RecordMetadata, type TopicPartition } from '@naru/client'

export interface WrittenRange extends TopicPartition {
  readonly records: bigint
  readonly first: bigint
  readonly last: bigint
}

interface FailedLine {
  readonly line: number
  readonly failure: Failure
  /** No response was received, so the record may or may not have been written. */
  readonly isUnknown: boolean
}

const maxListedLines = 10

export class ProduceReport {
  readonly #ranges = new Map<number, WrittenRange>()
  readonly #failed: FailedLine[] = []
  /** Number of lines read. */
  read = 0

  get written(): number {
    return [...this.#ranges.values()].reduce((sum, { records }) => sum + Number(records), 0)
  }

  get ranges(): WrittenRange[] {
    return [...this.#ranges.values()].sort((a, b) => a.partition - b.partition)
  }

  get errors(): readonly Record<string, unknown>[] {
    return this.#failed.map(({ line, failure, isUnknown }) => {
      const outcome = isUnknown ? 'possibly written' : 'not written'
      return { line: String(line), ...failure.toJSON(), outcome }
    })
  }

  recordSuccess({ topic, partition, offset }: RecordMetadata): void {
    const { records, first } = this.#ranges.get(partition) ?? { records: 0n, first: offset }
    this.#ranges.set(partition, { topic, partition, records: records + 1n, first, last: offset })
  }

  /** Records a failed line and returns the failure annotated with the line number. */
  recordFailure(line: number, failure: Failure): Failure {
    const isUnknown = NaruError.is(failure.cause) && failure.cause.outcome !== 'not-applied'
    const message = failure.message.replace(/^Cannot write/, `Cannot write line ${line}`)
    const numbered = failure.withMessage(message, {})
    this.#failed.push({ line, failure: numbered, isUnknown })
    return numbered
  }

  /** Returns the failure of the first failed line, with a summary of all outcomes. */
  failure(inputName: string): Failure | undefined {
    const [first] = this.#failed.sort((a, b) => a.line - b.line)
    if (first === undefined) return undefined
    const { line, failure } = first
    const where = [`line ${line} of ${inputName}`, failure.where].filter(Boolean).join('; ')
    return failure.withMessage(failure.message, { where, outcome: this.#outcome() })
  }

  #outcome(): string {
    const rejected = this.#failed.filter((entry) => !entry.isUnknown)
    const unknown = this.#failed.filter((entry) => entry.isUnknown)
    const parts = [`${pluralize(this.read, 'line')} read, ${this.written} written`]
    if (rejected.length > 0) parts.push(`not written: ${formatLineNumbers(rejected)}`)
    if (unknown.length > 0) parts.push(`possibly written: ${formatLineNumbers(unknown)}`)
    return `${parts.join('; ')}; nothing after line ${this.read} was sent`
  }
}

function formatLineNumbers(failed: readonly FailedLine[]): string {
  const listed = failed.slice(0, maxListedLines).map(({ line }) => line)
  const more = failed.length > maxListedLines ? ` and ${failed.length - maxListedLines} more` : ''
  return `${failed.length === 1 ? 'line' : 'lines'} ${listed.join(', ')}${more}`
}
