/**
 * The server's watchdog bounds the CPU time and memory of a query. What it cannot interrupt is one
 * allocation or one call of native code, so those are bounded here.
 */
import { EvaluationError } from '../errors.ts'

export const maxStringLength = 4 << 20
export const maxArrayLength = 100_000
/** Compression lets a small batch hold a huge record, which one native call would have to parse. */
export const maxRecordBytes = 16 << 20
const maxSearchSteps = 2 ** 30

/** Whether the query that is running has been asked to stop. Each thread has its own. */
export let isInterrupted = () => false

export function setInterruption(test: () => boolean): void {
  isInterrupted = test
}

/**
 * Throws if the watchdog has interrupted the query. Long loops call this, so that a query can be
 * stopped without ending its thread. If the error is caught, the next call throws again.
 */
export function checkpoint(): void {
  if (isInterrupted()) throw new Error('The query was interrupted')
}

export function checkStringLength(length: number): void {
  if (length <= maxStringLength) return
  throw new EvaluationError(`The result must have a length <= ${maxStringLength}, got ${length}`)
}

export function checkArrayLength(length: number): void {
  if (length <= maxArrayLength) return
  throw new EvaluationError(`The result must have <= ${maxArrayLength} elements, got ${length}`)
}

/** At worst, a search for a substring compares all of it at every position of the text. */
export function checkSearch(text: string, search: string): void {
  if ((text.length - search.length) * search.length <= maxSearchSteps) return
  throw new EvaluationError(
    `Cannot search a text of length ${text.length} for one of length ${search.length}`,
  )
}
