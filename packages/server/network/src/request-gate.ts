import { closeConnection, type Handler } from './handler.ts'

/**
 * Holds requests until the broker is ready. Listeners bind before the broker registers, because it
 * advertises the bound ports, but until it is unfenced its metadata describes its previous process.
 */
export class RequestGate {
  /** In arrival order. */
  readonly #held = new Set<() => void>()
  #isOpen = false

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Holds a request of another transport. Resolves when the gate opens or `signal` aborts. */
  wait(signal: AbortSignal): Promise<void> {
    if (this.#isOpen || signal.aborted) return Promise.resolve()
    return new Promise((resolve) => {
      const release = () => {
        this.#held.delete(release)
        signal.removeEventListener('abort', release)
        resolve()
      }
      this.#held.add(release)
      signal.addEventListener('abort', release)
    })
  }

  /** Wraps a handler so that it runs only after `open`. */
  guard<H extends Handler>(handler: H): H {
    return {
      ...handler,
      handle: (request, context) => {
        if (this.#isOpen) return handler.handle(request, context)
        const handle = async () => handler.handle(request, context)
        return new Promise((resolve) => {
          const release = () => resolve(handle())
          this.#held.add(release)
          context.onClose(() => {
            if (this.#held.delete(release)) resolve(closeConnection)
          })
        })
      },
    }
  }

  open(): void {
    this.#isOpen = true
    for (const release of this.#held) release()
    this.#held.clear()
  }
}
