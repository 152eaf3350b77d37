const maxCount = 10_000
const maxBytes = 16 << 20

/** Limits the number and total size of in-flight records. Supports a single sender. */
export class SendWindow {
  #count = 0
  #bytes = 0
  #wake: () => void = () => {}

  /** Waits for capacity. A record of any size is admitted when the window is empty. */
  async acquire(bytes: number): Promise<void> {
    const hasCapacity = () =>
      this.#count === 0 || (this.#count < maxCount && this.#bytes + bytes <= maxBytes)
    await this.#until(hasCapacity)
    this.#count++
    this.#bytes += bytes
  }

  release(bytes: number): void {
    this.#count--
    this.#bytes -= bytes
    this.#wake()
  }

  idle(): Promise<void> {
    return this.#until(() => this.#count === 0)
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }
}
