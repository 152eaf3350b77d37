import { Worker } from 'node:worker_threads'
import { FileSystemError } from '@naru/base'
import {
  type CompactionRequest,
  type Compactor,
  CompactorClosed,
  LogDirectoryError,
  type RewrittenSegment,
  type SegmentFile,
} from '@naru/log'
import { type CompactionCall, type CompactionResponse, workerUrl } from './compaction-worker.ts'

export class CompactionThread implements Compactor {
  /** Undefined before first use and after the thread exits, for example when out of memory. */
  #worker: Worker | undefined
  #isClosed = false
  #resolvePending: ((response: CompactionResponse) => void) | undefined

  async begin(request: CompactionRequest): Promise<bigint> {
    return (await this.#call({ name: 'begin', request })) as bigint
  }

  async rewrite(sources: readonly SegmentFile[], target: string): Promise<RewrittenSegment> {
    return (await this.#call({ name: 'rewrite', sources, target })) as RewrittenSegment
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#worker?.terminate()
  }

  async #call(call: CompactionCall): Promise<CompactionResponse['value']> {
    if (this.#isClosed) throw new CompactorClosed()
    this.#worker ??= this.#start()
    const { promise, resolve } = Promise.withResolvers<CompactionResponse>()
    this.#resolvePending = resolve
    this.#worker.postMessage(call)
    const { value, failure } = await promise
    if (failure === undefined) return value
    throw deserializeError(failure)
  }

  #start(): Worker {
    const worker = new Worker(new URL(workerUrl), { workerData: workerUrl })
    worker.on('message', (response: CompactionResponse) => this.#handleResponse(response))
    worker.on('error', (error) => {
      this.#handleResponse({ failure: { kind: 'other', error: asResourceError(error) ?? error } })
    })
    worker.on('exit', () => {
      this.#worker = undefined
      this.#handleResponse({ failure: { kind: 'other', error: new CompactorClosed() } })
    })
    // The worker must not keep a stopped broker's process alive.
    worker.unref()
    return worker
  }

  #handleResponse(response: CompactionResponse): void {
    const resolve = this.#resolvePending
    this.#resolvePending = undefined
    resolve?.(response)
  }
}

/** A worker that fails to start reports resource exhaustion only in the error message. */
function asResourceError({ message }: Error): FileSystemError | undefined {
  const code = /\b(EMFILE|ENFILE|ENOMEM)\b/.exec(message)?.[0]
  return code === undefined ? undefined : new FileSystemError(code, 'start', 'a thread')
}

function deserializeError(failure: NonNullable<CompactionResponse['failure']>): unknown {
  switch (failure.kind) {
    case 'log':
      return new LogDirectoryError(failure.code, failure.directory, failure.message)
    case 'disk':
      return new FileSystemError(failure.code, 'compact', failure.path)
    case 'other':
      return failure.error
  }
}
