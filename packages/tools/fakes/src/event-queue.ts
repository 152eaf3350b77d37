/** A binary heap of scheduled events, ordered by time, then by insertion order. */
import type { Timer } from '@naru/base'

interface Event {
  readonly atMs: number
  readonly sequence: number
  readonly run: () => void
  /** A cancelled event stays in the heap, and does nothing. */
  isCancelled: boolean
}

export class EventQueue {
  readonly #heap: Event[] = []
  #nextSequence = 0
  #nowMs = 0
  #cancelled = 0

  get nowMs(): number {
    return this.#nowMs
  }

  /** The number of pending events. */
  get size(): number {
    return this.#heap.length - this.#cancelled
  }

  schedule(delayMs: number, run: () => void): Timer {
    const atMs = this.#nowMs + Math.max(0, delayMs)
    const event = { atMs, sequence: this.#nextSequence++, run, isCancelled: false }
    this.#add(event)
    return { cancel: () => this.#cancel(event) }
  }

  /** Runs the next event; false when there is none. */
  step(): boolean {
    for (let event = this.#pop(); event !== undefined; event = this.#pop()) {
      if (event.isCancelled) {
        this.#cancelled--
        continue
      }
      // Makes a later cancel() a no-op.
      event.isCancelled = true
      this.#nowMs = event.atMs
      event.run()
      return true
    }
    return false
  }

  clear(): void {
    for (const event of this.#heap) event.isCancelled = true
    this.#heap.length = 0
    this.#cancelled = 0
  }

  #cancel(event: Event): void {
    if (event.isCancelled) return
    event.isCancelled = true
    this.#cancelled++
    if (this.#cancelled < 1_000 || this.#cancelled < this.#heap.length / 2) return
    const remaining = this.#heap.splice(0).filter(({ isCancelled }) => !isCancelled)
    this.#cancelled = 0
    for (const pending of remaining) this.#add(pending)
  }

  #add(event: Event): void {
    let index = this.#heap.push(event) - 1
    while (index > 0) {
      const parent = (index - 1) >> 1
      if (!isBefore(event, this.#heap[parent] as Event)) break
      this.#heap[index] = this.#heap[parent] as Event
      index = parent
    }
    this.#heap[index] = event
  }

  #pop(): Event | undefined {
    const first = this.#heap[0]
    if (first === undefined) return undefined
    const last = this.#heap.pop() as Event
    if (this.#heap.length > 0) this.#siftDown(last)
    return first
  }

  #siftDown(event: Event): void {
    const heap = this.#heap
    let index = 0
    for (;;) {
      let child = 2 * index + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && isBefore(heap[child + 1] as Event, heap[child] as Event))
        child++
      if (!isBefore(heap[child] as Event, event)) break
      heap[index] = heap[child] as Event
      index = child
    }
    heap[index] = event
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence)
}
