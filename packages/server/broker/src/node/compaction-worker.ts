/**
 * Log compaction worker, started by `compaction-thread.ts`. Runs at low priority so that request
 * handling takes precedence.
 */
import { platform, setPriority } from 'node:os'
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { FileSystemError } from '@naru/base'
import {
  type CompactionRequest,
  type DiskTurn,
  type DiskTurns,
  LogCompactor,
  LogDirectoryError,
  type RewrittenSegment,
  type SegmentFile,
  type TurnKind,
} from '@naru/log'
import { nodeFileSystem, systemClock } from '@naru/platform'
import { reclaimBuffers, startBufferCollector } from '@naru/runtime/garbage-collection'

/**
 * The main thread imports this module too, which puts it into Node's compile cache. A worker that
 * misses the cache has to strip types, which is slow and can crash the process (nodejs/node#64500).
 */
export const workerUrl = import.meta.url

export type CompactionCall =
  | { readonly name: 'begin'; readonly request: CompactionRequest }
  | { readonly name: 'rewrite'; readonly sources: readonly SegmentFile[]; readonly target: string }

export interface CompactionResponse {
  readonly value?: bigint | RewrittenSegment
  readonly failure?:
    | {
        readonly kind: 'log'
        readonly code: LogDirectoryError['code']
        readonly directory: string
        readonly message: string
      }
    | { readonly kind: 'disk'; readonly code: string; readonly path: string }
    | { readonly kind: 'other'; readonly error: unknown }
}

/** The main thread owns the disk's queue. The worker holds at most one turn at a time. */
export type TurnRequest =
  | { readonly name: 'acquire'; readonly kind: TurnKind; readonly bytes: number }
  | { readonly name: 'release' }

export interface TurnGrant {
  readonly name: 'grant'
  readonly bytes: number
  readonly flushBytes: number
}

class RemoteTurns implements DiskTurns {
  flushBytes = 0
  readonly #send: (request: TurnRequest) => void
  #resolve: ((turn: DiskTurn) => void) | undefined

  constructor(send: (request: TurnRequest) => void) {
    this.#send = send
  }

  acquire(kind: TurnKind, bytes: number): Promise<DiskTurn> {
    return new Promise((resolve) => {
      this.#resolve = resolve
      this.#send({ name: 'acquire', kind, bytes })
    })
  }

  onGrant({ bytes, flushBytes }: TurnGrant): void {
    this.flushBytes = flushBytes
    this.#resolve?.({ bytes, [Symbol.dispose]: () => this.#send({ name: 'release' }) })
  }
}

/** Nice value. Only Linux applies it per thread; elsewhere it would slow the whole broker. */
const priority = 10

async function handleCall(
  compactor: LogCompactor,
  call: CompactionCall,
  disk: DiskTurns,
): Promise<CompactionResponse> {
  try {
    const value =
      call.name === 'begin'
        ? await compactor.begin(call.request, disk)
        : await compactor.rewrite(call.sources, call.target)
    return { value }
  } catch (error) {
    return { failure: serializeError(error) }
  }
}

/** Structured cloning drops custom error fields, so they are copied explicitly. */
function serializeError(error: unknown): NonNullable<CompactionResponse['failure']> {
  if (error instanceof LogDirectoryError) {
    const { code, directory, message } = error
    return { kind: 'log', code, directory, message }
  }
  if (error instanceof FileSystemError) {
    const { code, path } = error
    return { kind: 'disk', code, path }
  }
  return { kind: 'other', error }
}

function serve(port: MessagePort): void {
  try {
    if (platform() === 'linux') setPriority(priority)
  } catch {
    // Some systems do not permit changing the priority.
  }
  startBufferCollector()
  const compactor = new LogCompactor(nodeFileSystem, systemClock, reclaimBuffers)
  const disk = new RemoteTurns((request) => port.postMessage(request))
  port.on('message', (message: CompactionCall | TurnGrant) => {
    if (message.name === 'grant') disk.onGrant(message)
    else void handleCall(compactor, message, disk).then((response) => port.postMessage(response))
  })
}

if (parentPort !== null && workerData === workerUrl) serve(parentPort)
