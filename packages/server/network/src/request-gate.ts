import { closeConnection, type Handler } from './handler.ts'

/**
 * Holds requests until the broker is ready. Listeners bind before the broker registers, because it
 * advertises the bound ports, but until it is unfenced its metadata describes its previous process.
 */
export class RequestGate {
  /** In arrival order. */
  readonly #held = new Set<() => void>()
  #isOpen = false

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
