/** Calls between two threads, in either direction, with cancellation and backpressure. */
import { CloneError, decodeError, type EncodedError, encodeError } from './errors.ts'

/** The callee's side of a call. */
export interface Call<Data = never> {
  readonly id: number
  readonly signal: AbortSignal
  /** Resolves when the caller has consumed `data`, or has canceled. Calls may overlap. */
  emit(data: Data): Promise<void>
}

export interface CallOptions<Data> {
  /** Asks the callee to finish. The call settles only when it has. */
  readonly signal?: AbortSignal | undefined
  /** Receives what the callee emits. A rejection cancels the call. */
  readonly onData?: ((data: Data) => unknown) | undefined
}

export type Dispatch = (name: string, input: unknown, call: Call<unknown>) => Promise<unknown>

type Message = { readonly id: number } & (
  | { readonly type: 'call'; readonly name: string; readonly input: unknown }
  | { readonly type: 'cancel' }
  | { readonly type: 'data'; readonly sequence: number; readonly value: unknown }
  | { readonly type: 'ack'; readonly sequence: number }
  | { readonly type: 'return'; readonly value: unknown }
  | { readonly type: 'throw'; readonly error: EncodedError }
)

interface Port {
  postMessage(messages: Message[]): void
  on(event: 'message', listener: (messages: Message[]) => void): unknown
}

interface Outgoing extends Omit<PromiseWithResolvers<unknown>, 'promise'> {
  readonly onData: ((data: never) => unknown) | undefined
}

interface Incoming {
  readonly controller: AbortController
  /** Resolves each pending `emit`, by its sequence number. */
  unacknowledged?: Map<number, () => void>
}

export class Channel {
  readonly #port: Port
  readonly #dispatch: Dispatch
  readonly #outgoing = new Map<number, Outgoing>()
  readonly #incoming = new Map<number, Incoming>()
  /** The messages of one tick travel together. */
  #outbox: Message[] = []
  #lastId = 0
  #closure: Error | undefined

  constructor(port: Port, dispatch: Dispatch) {
    this.#port = port
    this.#dispatch = dispatch
    port.on('message', (messages) => {
      if (this.#closure === undefined) for (const message of messages) this.#receive(message)
    })
  }

  /** Calls start in order. An id is a positive int32 that no pending call has. */
  call<Data>(name: string, input: unknown, { signal, onData }: CallOptions<Data> = {}) {
    do this.#lastId = (this.#lastId % 0x7fffffff) + 1
    while (this.#outgoing.has(this.#lastId))
    const id = this.#lastId
    if (this.#closure !== undefined) return { id, result: Promise.reject(this.#closure) }
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    this.#outgoing.set(id, { resolve, reject, onData })
    this.#send({ type: 'call', id, name, input })
    if (signal === undefined) return { id, result: promise }
    const cancel = () => this.cancel(id)
    if (signal.aborted) cancel()
    signal.addEventListener('abort', cancel)
    return { id, result: promise.finally(() => signal.removeEventListener('abort', cancel)) }
  }

  cancel(id: number): void {
    this.#send({ type: 'cancel', id })
  }

  /** Rejects the calls of this side, also later ones, and cancels those of the other side. */
  close(reason: Error): void {
    this.#closure ??= reason
    for (const { reject } of this.#outgoing.values()) reject(reason)
    this.#outgoing.clear()
    for (const id of this.#incoming.keys()) this.#receive({ type: 'cancel', id })
  }

  #send(message: Message): void {
    if (this.#closure !== undefined || this.#outbox.push(message) > 1) return
    setImmediate(() => {
      const messages = this.#outbox
      this.#outbox = []
      try {
        this.#port.postMessage(messages)
      } catch {
        for (const each of messages) this.#postAlone(each)
      }
    })
  }

  /** A message that cannot be cloned, such as a deeply nested one, fails only its own call. */
  #postAlone(message: Message): void {
    const { id } = message
    try {
      this.#port.postMessage([message])
    } catch (cause) {
      const error = new CloneError(`Cannot send a value to another thread: ${cause}`)
      if (message.type === 'call') {
        this.#outgoing.get(id)?.reject(error)
        this.#outgoing.delete(id)
      } else {
        this.#port.postMessage([{ type: 'throw', id, error: encodeError(error) }])
        this.#receive({ type: 'cancel', id })
      }
    }
  }

  #receive(message: Message): void {
    const { id } = message
    switch (message.type) {
      case 'call':
        this.#serve(id, message.name, message.input)
        break
      case 'cancel':
        this.#incoming.get(id)?.controller.abort(null)
        for (const resolve of this.#incoming.get(id)?.unacknowledged?.values() ?? []) resolve()
        break
      case 'ack': {
        const unacknowledged = this.#incoming.get(id)?.unacknowledged
        unacknowledged?.get(message.sequence)?.()
        unacknowledged?.delete(message.sequence)
        break
      }
      case 'data':
        Promise.try(() => this.#outgoing.get(id)?.onData?.(message.value as never)).then(
          () => this.#send({ type: 'ack', id, sequence: message.sequence }),
          () => this.cancel(id),
        )
        break
      case 'return':
        this.#outgoing.get(id)?.resolve(message.value)
        this.#outgoing.delete(id)
        break
      case 'throw':
        this.#outgoing.get(id)?.reject(decodeError(message.error))
        this.#outgoing.delete(id)
    }
  }

  #serve(id: number, name: string, input: unknown): void {
    const controller = new AbortController()
    const incoming: Incoming = { controller }
    let lastSequence = 0
    const emit = (value: unknown) =>
      new Promise<void>((resolve) => {
        const sequence = ++lastSequence
        this.#send({ type: 'data', id, sequence, value })
        incoming.unacknowledged ??= new Map()
        if (controller.signal.aborted) resolve()
        else incoming.unacknowledged.set(sequence, resolve)
      })
    const finish = (message: Message) => {
      this.#incoming.delete(id)
      this.#send(message)
    }
    this.#incoming.set(id, incoming)
    const call = {
      id,
      emit,
      // Node creates a signal on its first use, at a cost near that of a whole lookup.
      get signal() {
        return controller.signal
      },
    }
    this.#dispatch(name, input, call).then(
      (value) => finish({ type: 'return', id, value }),
      (error) => finish({ type: 'throw', id, error: encodeError(error) }),
    )
  }
}
