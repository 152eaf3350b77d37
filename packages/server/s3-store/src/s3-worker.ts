/** The thread of an `S3Store`. The SDK's signing, checksums and garbage stay off the event loop. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { awsFilesVersion } from '@naru/platform/config-providers'
import { startBufferCollector } from '@naru/runtime/garbage-collection'
import { classify, type Failure } from './s3-errors.ts'
import { createClient, type S3Options, S3Requests } from './s3-requests.ts'
import { TrailerSupport } from './s3-upload.ts'

/**
 * The main thread imports this module too, which puts it into Node's compile cache. A worker that
 * misses the cache has to strip types, which is slow and can crash the process (nodejs/node#64500).
 */
export const workerUrl = import.meta.url

export type Method = keyof S3Requests

export interface Call {
  readonly id: number
  readonly method: Method
  readonly args: readonly unknown[]
}

export type WorkerMessage =
  | Call
  | { readonly id: number; readonly method: 'abort' }
  | { readonly method: 'configure'; readonly options: S3Options }

export interface Reply {
  readonly id: number
  readonly value?: unknown
  readonly failure?: Failure
}

function serve(port: MessagePort, options: S3Options): void {
  startBufferCollector()
  let filesVersion = awsFilesVersion()
  // If this rejects, the thread exits, and the next call starts another.
  let client = createClient(options)
  /** The SDK caches what it has read from its files, so a change needs a new client. */
  const currentClient = () => {
    if (options.credentials) return client
    const latest = awsFilesVersion()
    if (latest !== filesVersion) client = createClient(options)
    filesVersion = latest
    return client
  }
  const trailers = new TrailerSupport()
  const calls = new Map<number, AbortController>()
  const handle = async ({ id, method, args }: Call) => {
    const controller = new AbortController()
    calls.set(id, controller)
    const requests = new S3Requests(await currentClient(), options, controller.signal, trailers)
    try {
      const value = await Reflect.apply(requests[method], requests, args)
      const bytes = value?.bytes ?? value
      const transfer = bytes instanceof Uint8Array ? [bytes.buffer as ArrayBuffer] : []
      port.postMessage({ id, value } satisfies Reply, transfer)
    } catch (error) {
      const failure = classify(error as Error, method === 'replace')
      port.postMessage({ id, failure } satisfies Reply)
    } finally {
      calls.delete(id)
    }
  }
  port.on('message', (message: WorkerMessage) => {
    if (message.method === 'abort') calls.get(message.id)?.abort()
    else if (message.method === 'configure') {
      options = message.options
      client = createClient(options)
    } else void handle(message)
  })
}

if (parentPort !== null && workerData?.workerUrl === workerUrl)
  serve(parentPort, workerData.options)
