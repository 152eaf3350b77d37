import type { Clock } from '@naru/base'

const maxEntries = 10_000
const maxAgeMs = 300_000

/** Keeps the most recently added values for five minutes. */
export class ExpiringCache<V> {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #entries = new Map<string, { readonly value: V; readonly expiresAtMs: number }>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  get(key: string): V | undefined {
    const entry = this.#entries.get(key)
    return entry && entry.expiresAtMs > this.#clock.monotonic() ? entry.value : undefined
  }

  set(key: string, value: V): void {
    this.#entries.delete(key)
    this.#entries.set(key, { value, expiresAtMs: this.#clock.monotonic() + maxAgeMs })
    if (this.#entries.size > maxEntries)
      this.#entries.delete(this.#entries.keys().next().value ?? '')
  }
}
