import { addAbortListener } from 'node:events'
import type { MemoryHolder, MemoryKind } from '@naru/base'
import type { HttpReply } from '@naru/service-kit'
import { type ProxyContext, stages } from '../context.ts'

/** Large writes are sliced, so that the progress of a slow client is visible. */
const sliceBytes = 64 << 10

/** A response with backpressure. A client that stalls while memory is scarce is disconnected. */
export class ResponseStream implements MemoryHolder<MemoryKind>, Disposable {
  transferredBytes = 0
  readonly #context: ProxyContext
  readonly #reply: HttpReply
  readonly #ending = new AbortController()
  readonly #resources = new DisposableStack()
  #unsentBytes = 0
  #wake: (() => void) | undefined

  constructor(context: ProxyContext, reply: HttpReply) {
    this.#context = context
    this.#reply = reply
    const { socket } = reply.request
    const onClose = () => {
      this.#ending.abort()
      this.#wake?.()
    }
    // A pipelined response emits no `close` event of its own.
    socket.setMaxListeners(0).once('close', onClose)
    if (socket.destroyed) onClose()
    this.#resources.defer(() => socket.off('close', onClose))
    this.#resources.defer(context.memory.watch(this))
    this.#resources.use(addAbortListener(context.signal, () => this.#ending.abort()))
  }

  /** Aborts when the client disconnects or the proxy shuts down. */
  get signal(): AbortSignal {
    return this.#ending.signal
  }

  get isWriting(): boolean {
    return this.#unsentBytes > 0
  }

  /** Commits to status 200. Until then, the route may still throw. */
  begin(contentType: string): void {
    const { raw } = this.#reply.hijack()
    raw.writeHead(200, {
      'content-type': contentType,
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
    })
    this.#resources.defer(() => raw.end())
  }

  /** Resolves when the kernel has the text or the client is gone. One call at a time. */
  async write(text: string): Promise<void> {
    const { raw, request } = this.#reply
    const bytes = Buffer.from(text)
    using _lease = this.#context.memory.charge(stages.sending, text.length + bytes.length)
    this.#unsentBytes = bytes.length
    for (let start = 0; start < bytes.length && !request.socket.destroyed; start += sliceBytes) {
      const slice = bytes.subarray(start, start + sliceBytes)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
        raw.write(slice, () => resolve())
      })
      this.transferredBytes += slice.length
    }
    this.#unsentBytes = 0
  }

  heldBytes(kind: MemoryKind): number {
    return kind === stages.sending ? this.#unsentBytes : 0
  }

  evict(): void {
    const { ip, url, socket } = this.#reply.request
    this.#context.logger.warn('client-evicted', { client: ip, url })
    socket.destroy()
  }

  [Symbol.dispose](): void {
    this.#resources.dispose()
  }
}
