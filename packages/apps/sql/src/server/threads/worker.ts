/** The entry point of a query thread. */
import { flushCompileCache } from 'node:module'
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { type Catalog, emptyCatalog } from '../../catalog/catalog.ts'
import { setInterruption } from '../../functions/limits.ts'
import type { SqlConfig } from '../config.ts'
import { Activity } from './activity.ts'
import { type Call, Channel } from './channel.ts'
import { type Executor, openExecutor } from './executor.ts'
import { jobs } from './jobs.ts'
import { ownSystemThreadId } from './probe.ts'

/** The main thread imports this module, so that threads find it in Node's compile cache. */
export const workerUrl = import.meta.url

type Jobs = typeof jobs

export type JobName = keyof Jobs
export type InputOf<Name extends JobName> = Parameters<Jobs[Name]>[1]
export type ResultOf<Name extends JobName> = Awaited<ReturnType<Jobs[Name]>>
export type DataOf<Name extends JobName> =
  Parameters<Jobs[Name]> extends [unknown, unknown, Call<infer Data>, ...unknown[]] ? Data : never

type Handler = (executor: Executor, input: never, call: Call<unknown>, catalog: Catalog) => unknown

interface Setup {
  readonly config: SqlConfig
  readonly activity: SharedArrayBuffer
  readonly counters: SharedArrayBuffer
}

interface Request {
  readonly input: never
  /** Omitted if it is that of the previous request. */
  readonly catalog: Catalog | undefined
  /** The version of the catalog against which the job was authorized, if it needs one. */
  readonly version: number | undefined
}

function serve(port: MessagePort, setup: Setup): void {
  // Saves the compiled code for the next thread, in case the main thread runs without the cache.
  flushCompileCache()
  const activity = new Activity(setup.activity)
  activity.publish(ownSystemThreadId())
  setInterruption(() => activity.isInterrupted())
  let latest = emptyCatalog
  const channel = new Channel(port, (name, request, call) => {
    const { input, catalog = latest, version = catalog.version } = request as Request
    latest = catalog
    if (version !== catalog.version)
      return Promise.reject(new Error(`The thread has not received catalog ${version}`))
    const handle: Handler = jobs[name as JobName]
    return activity.run(call.id, async () => handle(await opening, input, call, catalog))
  })
  const opening = openExecutor(setup.config, setup.counters, channel)
  opening.catch((error) => {
    // Ends the thread, so that the next job gets a new one.
    throw error
  })
}

if (parentPort !== null && workerData?.workerUrl === workerUrl) serve(parentPort, workerData)
