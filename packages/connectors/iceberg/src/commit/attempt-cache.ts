/** Keeps what one attempt of a commit has computed for the next attempt, and no longer. */
export class AttemptCache<Value> {
  #previous = new Map<string, Value>()
  #current = new Map<string, Value>()

  /** @param key Names everything that the value depends on. */
  async get(key: string, compute: () => Promise<Value>): Promise<Value> {
    const value = this.#current.get(key) ?? this.#previous.get(key) ?? (await compute())
    this.#current.set(key, value)
    return value
  }

  nextAttempt(): void {
    this.#previous = this.#current
    this.#current = new Map()
  }
}
