/** Where errors go that no call can reject with, if the application has not said so. */
import { inspect, types } from 'node:util'
import type { Clock, Logger, Timer } from '@naru/base'
import { exitClock } from '@naru/platform'
import { GapError } from './consumer/gap.ts'

export interface ErrorOrigin {
  /** The work that has failed, such as `handler` or `auto-commit`. */
  readonly task: string
  readonly groupId: string | undefined
  readonly job?: string
}

export interface ErrorSink {
  /** `summary` names the origin and the error. It is one line. */
  write(summary: string, error: unknown, origin: ErrorOrigin): void
  /** `example` is the summary of a similar error, unless there were too many kinds of errors. */
  writeSuppressed(summary: string, count: number, example: string | undefined): void
}

interface Counter {
  readonly example: string | undefined
  written: number
  suppressed: number
}

const windowMs = 10_000
/** Errors per window. A flood reaches a narrow limit first, which leaves room for other errors. */
const limits = { identical: 1, sameButNumbers: 3, sameThrowSite: 10, all: 50 }
const maxLineLength = 1_000
const maxFrames = 20
const maxCauses = 4

/** Writes errors at a bounded rate, and at the end of each window how many it has suppressed. */
export class ErrorLog {
  readonly #sink: ErrorSink
  readonly #clock: Pick<Clock, 'setTimer'>
  /** Only an error that is written adds counters, so the limits also bound this map. */
  readonly #counters = new Map<string, Counter>()
  #window: Timer | undefined

  constructor(sink: ErrorSink, clock: Pick<Clock, 'setTimer'>) {
    this.#sink = sink
    this.#clock = clock
  }

  /** Suits the client's `onError`. */
  readonly report = (error: unknown, origin: ErrorOrigin): void => {
    const { task, groupId, job } = origin
    const { kind, headline, frames } = partsOf(error)
    const subject = groupId === undefined ? task : `${task} of group ${toLine(groupId)}`
    const summary = `${subject}${job === undefined ? '' : ` for job ${job}`} failed: ${headline}`
    // Each gap names other lost records, so none stands for another.
    if (error instanceof GapError) {
      this.#sink.write(`${subject} found a gap: ${error.message}`, error, origin)
      return
    }
    const site = `${task}\n${kind}\n${frames[0]}`
    const pattern = `${site}\n${headline.replaceAll(/\d[\da-f]*/gi, '0')}`
    const scopes: [key: string, limit: number][] = [
      [`${pattern}\n${subject}\n${headline}`, limits.identical],
      [pattern, limits.sameButNumbers],
      [site, limits.sameThrowSite],
      ['', limits.all],
    ]
    for (const [key, limit] of scopes) {
      const counter = this.#counters.get(key)
      if (counter !== undefined && counter.written >= limit) return void counter.suppressed++
    }
    for (const [key] of scopes) {
      const example = key === '' ? undefined : summary
      const counter = this.#counters.get(key) ?? { example, written: 0, suppressed: 0 }
      this.#counters.set(key, counter)
      counter.written++
    }
    this.#window ??= this.#clock.setTimer(windowMs, this.flush)
    this.#sink.write(summary, error, origin)
  }

  /** Ends the window. */
  readonly flush = (): void => {
    const counters = [...this.#counters.values()]
    this.#counters.clear()
    this.#window?.cancel()
    this.#window = undefined
    for (const { suppressed: count, example } of counters) {
      if (count === 0) continue
      const summary = `suppressed ${count} more ${count === 1 ? 'error' : 'errors'}`
      this.#sink.writeSuppressed(example ? `${summary} like: ${example}` : summary, count, example)
    }
  }
}

/** An `onError` for a server. Unlike the `logger` option, it logs no other events. */
export function logErrors(logger: Logger, clock: Pick<Clock, 'setTimer'>): ErrorLog['report'] {
  const sink: ErrorSink = {
    write: (_, err, origin) => logger.warn('client-background-error', { ...origin, err }),
    writeSuppressed: (_, count, like) => logger.warn('client-errors-suppressed', { count, like }),
  }
  return new ErrorLog(sink, clock).report
}

/** A log for a terminal or stderr. `details` are the lines of the stack and the causes. */
export function textErrorLog(print: (summary: string, details: string[]) => void): ErrorLog {
  const sink: ErrorSink = {
    write: (summary, error, { task }) => print(summary, detailsOf(error, task === 'handler')),
    writeSuppressed: (summary) => print(summary, []),
  }
  return new ErrorLog(sink, exitClock)
}

/** Shared by the clients of a process. Unlike the stream, the console survives a closed pipe. */
export const stderrLog = textErrorLog((summary, details) =>
  console.error('[naru] %s', [summary, ...details].join('\n    ')),
)

/**
 * Omits an error's other properties, which may hold a request with its credentials, and the stack
 * of the client's own errors unless they have passed through a handler.
 */
function detailsOf(error: unknown, isOfHandler: boolean): string[] {
  const lines: string[] = []
  const pending = [error]
  for (let index = 0; index < pending.length && index <= maxCauses; index++) {
    const { kind, headline, frames, causes } = partsOf(pending[index])
    if (index > 0) lines.push(`caused by: ${headline}`)
    if (isOfHandler || !kind.startsWith('NaruError'))
      lines.push(...frames.slice(0, maxFrames).map(toLine))
    pending.push(...causes.slice(0, maxCauses))
  }
  return lines
}

/** A handler can throw any value, including one whose getters throw. */
function partsOf(error: unknown) {
  const opaque = { kind: typeof error, frames: [] as string[], causes: [] as unknown[] }
  try {
    if (!(error instanceof Error || types.isNativeError(error)))
      return { ...opaque, headline: toLine(inspect(error, { depth: 0, breakLength: Infinity })) }
    const { name, message, stack, cause, code, errors } = error as Error & Record<string, unknown>
    return {
      kind: toLine(`${name} ${code}`),
      headline: toLine(message === '' ? name : `${name}: ${message}`),
      frames: String(stack).match(/(?<=^ {4})at .*/gm) ?? [],
      causes: cause !== undefined ? [cause] : Array.isArray(errors) ? (errors as unknown[]) : [],
    }
  } catch {
    return { ...opaque, headline: 'a value that cannot be printed' }
  }
}

/** A message may quote a record, which must not forge lines or control the terminal. */
function toLine(text: string): string {
  return text.slice(0, maxLineLength).replaceAll(/\p{Cc}+/gu, ' ')
}
