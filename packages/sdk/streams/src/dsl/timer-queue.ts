import type { NodeContext } from '../processor/node-context.ts'
import { type Binary, int64, readInt64 } from '../state/binary.ts'
import { keyOfId, keyValueId } from '../state/key-layout.ts'
import type { TypedStore } from '../state/typed-store.ts'

/** The value of a timer without data. */
const noData = '1'
/** The key of the counter with which `append` numbers its timers. It sorts after every timer. */
const sequenceId = keyValueId('\xff')

const entryIdOf = (time: number, id: Binary) => keyValueId(int64(time) + id)

/** The timers of an operator, in a store whose keys are a time and an ID. */
export class TimerQueue {
  /** A lower bound on the time of the first timer, so that most records need no scan. */
  earliest = -Infinity
  /** Where scans start. From the start of the store, they would revisit the deleted timers. */
  #scanFrom = keyValueId('')
  readonly #store: TypedStore<Binary, Binary>
  readonly #context: NodeContext

  constructor(store: TypedStore<Binary, Binary>, context: NodeContext) {
    this.#store = store
    this.#context = context
  }

  set(time: number, id: Binary, data: Binary = noData): void {
    const entryId = entryIdOf(time, id)
    this.earliest = Math.min(this.earliest, time)
    if (entryId < this.#scanFrom) this.#scanFrom = entryId
    if (this.#store.get(entryId) === null)
      this.#store.put(entryId, data, this.#context.currentStep().timestamp)
  }

  /** Sets a timer that follows the appended ones of the same time. */
  append(time: number, data: Binary): void {
    const id = int64(readInt64(this.#store.get(sequenceId)?.value ?? int64(0), 0) + 1)
    this.#store.put(sequenceId, id, this.#context.currentStep().timestamp)
    this.set(time, id, data)
  }

  /** The exact time of the first timer, or infinity. */
  findEarliest(): number {
    this.firstBefore(Infinity)
    return this.earliest
  }

  delete(time: number, id: Binary): void {
    this.#store.delete(entryIdOf(time, id), this.#context.task.runner.current?.timestamp ?? time)
  }

  /**
   * Returns the first timer if it is before `time`, and leaves that timer's time in `earliest`.
   * Call it between steps, because a rollback would not restore the cached bounds.
   */
  firstBefore(time: number): { id: Binary; data: Binary | undefined } | undefined {
    if (this.earliest >= time) return undefined
    const [entry] = this.#store.raw.scan(this.#scanFrom, sequenceId)
    this.#scanFrom = entry?.id ?? sequenceId
    this.earliest = entry === undefined ? Infinity : readInt64(keyOfId(entry.id), 0)
    if (entry === undefined || this.earliest >= time) return undefined
    const data = entry.data === noData ? undefined : (entry.data as Binary)
    return { id: keyOfId(entry.id).slice(8), data }
  }
}
