import { addAbortSignal } from 'node:stream'
import { Semaphore } from '@naru/async'
import { exitCodes, Failure } from '@naru/cli-kit'
import type { Producer, ProducerRecord, RecordMetadata } from '@naru/client'
import { linesOf } from './input-lines.ts'
import type { ProduceReport } from './produce-report.ts'
import { type Input, readFailure } from './record-input.ts'

/** Bounds memory only; broker record size limits are far lower. */
const maxLineBytes = 64 << 20
const maxInFlightRecords = 10_000
const maxInFlightBytes = 16 << 20

export interface LineSender {
  readonly producer: Pick<Producer, 'send'>
  readonly input: Input
  readonly report: ProduceReport
  readonly interrupted: AbortSignal
  /** Converts a line to a record, or returns the reason that the line is invalid. */
  recordOf(line: Buffer): ProducerRecord | string
  onSent(line: number, sent: RecordMetadata): Promise<void>
  onFailed(line: number, failure: Failure): Promise<void>
  asFailure(error: unknown): unknown
}

/**
 * Sends each line as a record until the input ends, a line fails or the user interrupts. The report
 * accounts for every line read.
 */
export async function sendLines(sender: LineSender): Promise<void> {
  const { input, report } = sender
  const stop = new AbortController()
  const signal = AbortSignal.any([stop.signal, sender.interrupted])
  const records = new Semaphore(maxInFlightRecords)
  const bytes = new Semaphore(maxInFlightBytes)
  const release = (line: Buffer) => {
    bytes.release(line.length)
    records.release()
  }
  let unexpectedError: unknown
  const send = async (line: Buffer, lineNumber: number) => {
    try {
      const record = sender.recordOf(line)
      if (typeof record === 'string') throw invalidLine(record)
      const sent = await sender.producer.send(record)
      report.recordSuccess(sent)
      await sender.onSent(lineNumber, sent)
    } catch (error) {
      stop.abort()
      const failure = sender.asFailure(error)
      if (!(failure instanceof Failure)) unexpectedError ??= failure
      else await sender.onFailed(lineNumber, report.recordFailure(lineNumber, failure))
    } finally {
      release(line)
    }
  }
  try {
    for await (const line of linesOf(addAbortSignal(signal, input.stream), maxLineBytes)) {
      await records.acquire()
      await bytes.acquire(line.length)
      if (signal.aborted) {
        release(line)
        break
      }
      report.read++
      void send(line, report.read)
    }
  } catch (error) {
    if (!signal.aborted) {
      const lineNumber = report.read + 1
      await sender.onFailed(
        lineNumber,
        report.recordFailure(lineNumber, inputFailure(error as Error, input)),
      )
    }
  }
  await records.idle()
  if (unexpectedError !== undefined) throw unexpectedError
}

function invalidLine(problem: string): Failure {
  return new Failure('INVALID_LINE', `Cannot write: ${problem}`)
}

function inputFailure(error: NodeJS.ErrnoException, { name }: Input): Failure {
  if (error instanceof RangeError) return invalidLine(error.message)
  if (error.code === undefined) throw error
  return readFailure(name, error, exitCodes.failed)
}
