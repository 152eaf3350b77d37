/**
 * Notices that a response with records has not reached its client. Version 2 of the API has no
 * acknowledgement, so the evidence is the connection: it closes before the response is sent, or the
 * client's kernel resets it, as it does if an application closes a socket with unread data.
 */
import type { Socket } from 'node:net'

/** Dispose of it when the response has been written. */
export type Delivery = Disposable

export class Deliveries {
  /** The sent responses whose connections are watched. */
  #watched = new DisposableStack()
  #sending = 0
  /**
   * Some load balancers end every connection with a reset. So that their clients make progress, a
   * reset does not repeat the same records twice.
   */
  #isRepeat = false

  /** Whether a response is incomplete, so that no request can acknowledge it. */
  get isSending(): boolean {
    return this.#sending > 0
  }

  start(socket: Socket, undo: () => void): Delivery {
    const isRepeat = this.#isRepeat
    this.#isRepeat = false
    this.#sending++
    return {
      [Symbol.dispose]: () => {
        this.#sending--
        if (socket.destroyed) undo()
        else if (!isRepeat) this.#watch(socket, undo)
      },
    }
  }

  /** The client has moved past the responses that were sent. */
  acknowledge(): void {
    this.#watched.dispose()
    this.#watched = new DisposableStack()
  }

  #watch(socket: Socket, undo: () => void): void {
    const { bytesRead } = socket
    const onError = () => {
      // A further request on the connection shows that the client has read the response.
      if (socket.bytesRead > bytesRead) return
      this.#isRepeat = true
      undo()
    }
    socket.once('error', onError)
    this.#watched.defer(() => socket.off('error', onError))
  }
}
