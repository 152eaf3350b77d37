import { Worker } from 'node:worker_threads'
import { FileSystemError } from '@naru/base'
import {
  type CompactionRequest,
  type Compactor,
  CompactorClosed,
  type DiskTurn,
  type DiskTurns,
  LogDirectoryError,
  type RewrittenSegment,
  type SegmentFile,
  type TurnKind,
} from '@naru/log'
import {
  type CompactionCall,
  type CompactionResponse,
  type TurnGrant,
  type TurnRequest,
  workerUrl,
} from './compaction-worker.ts'

export class CompactionThread implements Compactor {
  /** Undefined before first use and after the thread exits, for example when out of memory. */
  #worker: Worker | undefined
  #disk: DiskTurns | undefined
  #turn: DiskTurn | undefined
  #isClosed = false
  #resolvePending: ((response: CompactionResponse) => void) | undefined

  async begin(request: CompactionRequest, disk: DiskTurns): Promise<bigint> {
    this.#disk = disk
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
    worker.on('message', (message: CompactionResponse | TurnRequest) => {
      if (!('name' in message)) this.#handleResponse(message)
      else if (message.name === 'release') this.#releaseTurn()
      else void this.#grantTurn(worker, message.kind, message.bytes)
    })
    worker.on('error', (error: Error) => {
      this.#handleResponse({ failure: { kind: 'other', error: asResourceError(error) ?? error } })
    })
    worker.on('exit', () => {
      this.#worker = undefined
      this.#releaseTurn()
      this.#handleResponse({ failure: { kind: 'other', error: new CompactorClosed() } })
    })
    // The worker must not keep a stopped broker's process alive.
    worker.unref()
    return worker
  }

  async #grantTurn(worker: Worker, kind: TurnKind, bytes: number): Promise<void> {
    const disk = this.#disk as DiskTurns
    const turn = await disk.acquire(kind, bytes)
    // The worker may have exited during the wait.
    if (worker !== this.#worker) return turn[Symbol.dispose]()
    this.#turn = turn
    const grant: TurnGrant = { name: 'grant', bytes: turn.bytes, flushBytes: disk.flushBytes }
    worker.postMessage(grant)
  }

  #releaseTurn(): void {
    this.#turn?.[Symbol.dispose]()
    this.#turn = undefined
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
