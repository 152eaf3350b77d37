import { availableParallelism } from 'node:os'
import { HttpError } from '@naru/service-kit'
import type { Call } from './channel.ts'
import { ThreadLostError } from './errors.ts'
import type { HostCalls } from './host-calls.ts'
import { QueryThread, type ThreadOptions } from './query-thread.ts'
import { writeLine } from './thread-logger.ts'

/**
 * Each group has its own threads, so that its jobs cannot block those of another.
 * - `persistent`: persistent queries, and cheap reads of their tables.
 * - `transient`: all other work that a client waits for, such as push queries and planning.
 * - `slow`: persistent queries that were moved away because they blocked their thread.
 */
export type ThreadGroup = 'persistent' | 'transient' | 'slow'

/** `ksql.query.threads` if it is 0. Each thread has its own heap and its own copy of the code. */
export const defaultThreads = Math.min(Math.max(2, availableParallelism()), 4)
/** If threads keep ending for no known reason, the retried job may itself be the cause. */
const maxAttempts = 3

/** Starts threads as they are needed, up to a bound for each group. */
export class ThreadPool implements AsyncDisposable {
  readonly #options: Omit<ThreadOptions, 'evicts'>
  readonly #threads = new Map<QueryThread, ThreadGroup>()
  readonly #maxThreads: number
  #isClosed = false

  constructor(
    { context, counters }: Pick<ThreadOptions, 'context' | 'counters'>,
    calls: Omit<HostCalls, 'log'>,
  ) {
    const host: HostCalls = { ...calls, log: (line) => writeLine(context.logger, line) }
    const dispatch = async (name: string, input: unknown, call: Call<unknown>) =>
      host[name as keyof HostCalls](input as never, call)
    this.#options = { context, counters, dispatch }
    this.#maxThreads = context.config['ksql.query.threads'] || defaultThreads
  }

  get size(): number {
    return this.#threads.size
  }

  /**
   * The thread for a new job. Streams applications are spread over the threads, and other jobs
   * share one that has none, so that a server with little to do has few threads.
   */
  select(group: ThreadGroup): QueryThread {
    if (this.#isClosed) throw new HttpError(50304, 'The server is shutting down')
    const open = [...this.#threads.keys()].filter(
      (thread) => this.#threads.get(thread) === group && thread.isOpen,
    )
    const [best] = open.sort(
      (a, b) =>
        Number(a.isStalled) - Number(b.isStalled) ||
        a.applicationCount - b.applicationCount ||
        a.jobCount - b.jobCount,
    )
    const isFull = open.length >= (group === 'slow' ? 1 : this.#maxThreads)
    if (best !== undefined && (isFull || (!best.isStalled && best.applicationCount === 0)))
      return best
    const thread = new QueryThread({ ...this.#options, evicts: group === 'persistent' })
    this.#threads.set(thread, group)
    void thread.closed.then(() => this.#threads.delete(thread))
    return thread
  }

  /** Runs `attempt` with a transient thread, and again if that thread is lost under it. */
  async runTransient<T>(attempt: (thread: QueryThread) => Promise<T>): Promise<T> {
    for (let failures = 1; ; failures++) {
      try {
        return await attempt(this.select('transient'))
      } catch (error) {
        if (!(error instanceof ThreadLostError)) throw error
        if (error.hasCulprit) failures--
        else if (failures === maxAttempts) throw error
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#threads.keys().map((thread) => thread.close()))
  }
}
