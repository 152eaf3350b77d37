/**
 * Checks whether a concurrent operation log is linearizable: each operation appears to take effect
 * atomically between its call and its return (Herlihy and Wing 1990). Uses the search of Wing and
 * Gong (1993) with Lowe's (2017) memoization of (linearized set, state) pairs.
 */

/**
 * Times are logical timestamps. An operation that returns at the timestamp at which another is
 * invoked is concurrent with it.
 */
export interface Operation<I, O> {
  readonly invokedAt: number
  readonly input: I
  readonly outcome:
    | { readonly kind: 'ok'; readonly returnedAt: number; readonly output: O }
    /** The operation definitely had no effect. */
    | { readonly kind: 'failed' }
    /** The operation may take effect at any time after its call, or never. */
    | { readonly kind: 'unknown' }
}

/** The sequential specification of an object. */
export interface Model<S, I, O> {
  readonly initial: S
  /**
   * Returns the next state, or undefined if `output` is illegal for `input` in this state. An
   * undefined `output` matches any result.
   */
  step(state: S, input: I, output: O | undefined): S | undefined
  /** Returns a key that uniquely identifies the state. */
  keyOf(state: S): string
  /** Whether the operation is read-only, so that it can be ignored if its outcome is unknown. */
  isRead(input: I): boolean
}

export type Verdict =
  | { readonly kind: 'linearizable'; readonly steps: number }
  | { readonly kind: 'violation'; readonly steps: number; readonly detail: string }
  /** The step budget ran out before the search finished. */
  | { readonly kind: 'undecided'; readonly steps: number }

interface Entry<I, O> {
  /** The operation's index. Completed operations come before indeterminate ones. */
  readonly index: number
  readonly input: I
  readonly output: O | undefined
  /** For a call: its return, if it has one. */
  readonly match: Entry<I, O> | undefined
  readonly isCall: boolean
  /** The entry's position in time order. */
  position: number
  /** An earlier indeterminate operation with the same input, which must be linearized first. */
  readonly duplicateOf: number | undefined
  previous: Entry<I, O> | undefined
  next: Entry<I, O> | undefined
}

/** Checks one object. `maxSteps` limits the model transitions tried, bounding time and memory. */
export function checkLinearizable<S, I, O>(
  model: Model<S, I, O>,
  operations: readonly Operation<I, O>[],
  maxSteps = 1_000_000,
): Verdict {
  return new Search(model, operations).run(maxSteps)
}

class Search<S, I, O> {
  readonly #model: Model<S, I, O>
  /** Sentinel head of the calls and returns of completed operations, in time order. */
  readonly #completed: Entry<I, O>
  /** Calls with an unknown outcome. Tried last, since a linearization rarely needs them. */
  readonly #indeterminate: Entry<I, O>
  readonly #linearized: LinearizedSet
  #remaining: number
  #state: S
  readonly #path: { readonly call: Entry<I, O>; readonly stateBefore: S }[] = []
  readonly #seen = new Set<string>()
  #steps = 0
  #longest = { length: -1, detail: '' }

  constructor(model: Model<S, I, O>, operations: readonly Operation<I, O>[]) {
    this.#model = model
    this.#state = model.initial
    const { completed, indeterminate, count, completedCount } = entriesOf(model, operations)
    this.#completed = completed
    this.#indeterminate = indeterminate
    this.#linearized = new LinearizedSet(count)
    this.#remaining = completedCount
  }

  run(maxSteps: number): Verdict {
    let entry = this.#completed.next
    while (this.#remaining > 0) {
      if (this.#steps > maxSteps) return { kind: 'undecided', steps: this.#steps }
      if (entry?.isCall === false) {
        // This operation must have taken effect by now, possibly after an indeterminate one.
        this.#recordDeadEnd(entry)
        entry = this.#indeterminate.next
      }
      if (entry !== undefined && this.#hasBegun(entry)) {
        entry = this.#tryLinearize(entry) ? this.#completed.next : entry.next
        continue
      }
      // Backtrack.
      const last = this.#path.pop()
      if (last === undefined) return this.#violation()
      this.#undo(last)
      entry = last.call.next
    }
    return { kind: 'linearizable', steps: this.#steps }
  }

  /** Whether the call precedes the earliest return among the remaining operations. */
  #hasBegun({ position }: Entry<I, O>): boolean {
    let first = this.#completed.next
    while (first?.isCall === true) first = first.next
    return position < (first?.position ?? Number.POSITIVE_INFINITY)
  }

  /** Linearizes the operation next, if it is legal and leads to an unvisited configuration. */
  #tryLinearize(call: Entry<I, O>): boolean {
    const { input, output, duplicateOf, match, index } = call
    if (duplicateOf !== undefined && !this.#linearized.has(duplicateOf)) return false
    this.#steps++
    const next = this.#model.step(this.#state, input, output)
    if (next === undefined) return false
    const stateKey = this.#model.keyOf(next)
    // An indeterminate operation that leaves the state unchanged can be omitted.
    if (match === undefined && stateKey === this.#model.keyOf(this.#state)) return false
    this.#linearized.add(index)
    const key = `${this.#linearized.key}|${stateKey}`
    if (this.#seen.has(key)) {
      this.#linearized.remove(index)
      return false
    }
    this.#seen.add(key)
    this.#path.push({ call, stateBefore: this.#state })
    this.#state = next
    if (match !== undefined) this.#remaining--
    unlink(call)
    if (match !== undefined) unlink(match)
    return true
  }

  #undo({ call, stateBefore }: { call: Entry<I, O>; stateBefore: S }): void {
    this.#state = stateBefore
    this.#linearized.remove(call.index)
    if (call.match !== undefined) {
      this.#remaining++
      relink(call.match)
    }
    relink(call)
  }

  #recordDeadEnd(entry: Entry<I, O>): void {
    if (this.#path.length <= this.#longest.length) return
    const recent = this.#path.slice(-6).map(({ call }) => describe(call))
    const detail = `after ${this.#path.length} operations (… ${recent.join('; ')}) in state ${this.#model.keyOf(this.#state)} cannot linearize ${describe(entry)}`
    this.#longest = { length: this.#path.length, detail }
  }

  #violation(): Verdict {
    return { kind: 'violation', steps: this.#steps, detail: this.#longest.detail }
  }
}

function describe<I, O>({ input, output }: Entry<I, O>): string {
  return `${JSON.stringify(input)} -> ${output === undefined ? '?' : JSON.stringify(output)}`
}

function unlink<I, O>(entry: Entry<I, O>): void {
  if (entry.previous !== undefined) entry.previous.next = entry.next
  if (entry.next !== undefined) entry.next.previous = entry.previous
}

/** Reverses {@link unlink}. Calls must be in LIFO order, so that the neighbors are unchanged. */
function relink<I, O>(entry: Entry<I, O>): void {
  if (entry.previous !== undefined) entry.previous.next = entry
  if (entry.next !== undefined) entry.next.previous = entry
}

function entriesOf<S, I, O>(model: Model<S, I, O>, operations: readonly Operation<I, O>[]) {
  const completed = operations.filter(({ outcome }) => outcome.kind === 'ok')
  const indeterminate = operations.filter(
    ({ outcome, input }) => outcome.kind === 'unknown' && !model.isRead(input),
  )
  const byCall = (a: Operation<I, O>, b: Operation<I, O>) => a.invokedAt - b.invokedAt
  const entries: Entry<I, O>[] = []
  const lastIndexByInput = new Map<string, number>()
  const ordered = [...completed.sort(byCall), ...indeterminate.sort(byCall)]
  for (const [index, { invokedAt, input, outcome }] of ordered.entries()) {
    const isCompleted = outcome.kind === 'ok'
    const output = isCompleted ? outcome.output : undefined
    const inputKey = JSON.stringify(input)
    const duplicateOf = isCompleted ? undefined : lastIndexByInput.get(inputKey)
    if (!isCompleted) lastIndexByInput.set(inputKey, index)
    const shared = { index, input, output, duplicateOf, previous: undefined, next: undefined }
    const match = isCompleted
      ? { ...shared, position: outcome.returnedAt, match: undefined, isCall: false }
      : undefined
    entries.push({ ...shared, position: invokedAt, match, isCall: true })
    if (match !== undefined) entries.push(match)
  }
  // At equal timestamps, calls sort before returns.
  entries.sort((a, b) => a.position - b.position || Number(b.isCall) - Number(a.isCall))
  for (const [position, entry] of entries.entries()) entry.position = position
  return {
    completed: toLinkedList(entries.filter(({ index }) => index < completed.length)),
    indeterminate: toLinkedList(entries.filter(({ index }) => index >= completed.length)),
    count: ordered.length,
    completedCount: completed.length,
  }
}

function toLinkedList<I, O>(entries: readonly Entry<I, O>[]): Entry<I, O> {
  const head = { isCall: true, index: -1 } as Entry<I, O>
  let last = head
  for (const entry of entries) {
    last.next = entry
    entry.previous = last
    last = entry
  }
  return head
}

/**
 * A bitset of linearized operations. Early operations are usually linearized first, so the key
 * omits the leading full words.
 */
class LinearizedSet {
  readonly #words: Uint32Array

  constructor(count: number) {
    this.#words = new Uint32Array(Math.ceil(count / 32))
  }

  has(index: number): boolean {
    return ((this.#words[index >>> 5] as number) & (1 << (index & 31))) !== 0
  }

  add(index: number): void {
    this.#words[index >>> 5] = (this.#words[index >>> 5] as number) | (1 << (index & 31))
  }

  remove(index: number): void {
    this.#words[index >>> 5] = (this.#words[index >>> 5] as number) & ~(1 << (index & 31))
  }

  get key(): string {
    const words = this.#words
    let first = 0
    while (first < words.length && words[first] === 0xffffffff) first++
    let end = words.length
    while (end > first && words[end - 1] === 0) end--
    let key = `${first}`
    for (let index = first; index < end; index++) key += `.${(words[index] as number).toString(36)}`
    return key
  }
}
