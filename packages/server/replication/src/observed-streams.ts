/** Reports what arrives from other nodes, on the streams of every service. */
import type { MessageNetwork, MessageStream } from '@naru/base'
import type { NodeId } from '@naru/model'

/** In both services, the first message in each direction names its sender. */
interface FirstMessage {
  readonly handshake?: { readonly nodeId: NodeId } | null
}

export class ObservedStreams {
  readonly #onMessage: (peer: NodeId) => void
  /** The open streams that have received a handshake. */
  readonly #streams = new Map<MessageStream, { readonly peer: NodeId; polledBytes: number }>()

  /** `onMessage` is called after the stream's owner has handled the message. */
  constructor(onMessage: (peer: NodeId) => void) {
    this.#onMessage = onMessage
  }

  observe(network: MessageNetwork): MessageNetwork {
    return {
      listen: (address, accept, quota) =>
        network.listen(address, (stream, service) => accept(this.#wrap(stream), service), quota),
      open: (address, service) => this.#wrap(network.open(address, service)),
    }
  }

  /** The peers from which bytes have arrived since the last call, even within a message. */
  poll(): NodeId[] {
    const peers: NodeId[] = []
    for (const [{ receivedBytes = 0 }, state] of this.#streams) {
      if (receivedBytes > state.polledBytes) peers.push(state.peer)
      state.polledBytes = receivedBytes
    }
    return peers
  }

  /** `Required` makes the compiler report an optional member that is not forwarded. */
  #wrap(stream: MessageStream): Required<MessageStream> {
    return {
      get isConnecting() {
        return stream.isConnecting ?? false
      },
      get receivedBytes() {
        return stream.receivedBytes ?? 0
      },
      handle: (events) => this.#handle(stream, events),
      send: (message) => stream.send(message),
      end: () => stream.end(),
      reset: () => stream.reset(),
    }
  }

  #handle(stream: MessageStream, events: Parameters<MessageStream['handle']>[0]): void {
    let peer: NodeId | undefined
    stream.handle({
      message: (message) => {
        if (peer === undefined) {
          peer = (message as FirstMessage).handshake?.nodeId
          if (peer !== undefined) this.#streams.set(stream, { peer, polledBytes: 0 })
        }
        events.message(message)
        if (peer !== undefined) this.#onMessage(peer)
      },
      drain: () => events.drain(),
      close: (reason, cause) => {
        this.#streams.delete(stream)
        events.close(reason, cause)
      },
    })
  }
}
