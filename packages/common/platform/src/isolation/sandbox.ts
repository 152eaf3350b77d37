import { type ChildProcess, fork } from 'node:child_process'
import { SerialQueue } from '@naru/async'
import type { Clock, Timer } from '@naru/base'
import { memoryLimitBytes } from '../container-memory.ts'
import { type TaskRequest, type TaskResponse, workerPath } from './sandbox-worker.ts'
import { ResourceLimitError } from './watchdog.ts'

export interface SandboxOptions {
  /** A module that exports `tasks`: pure functions whose input and output can be cloned. */
  readonly moduleUrl: string
  readonly clock: Clock
  readonly maxHeapMiB?: number
  /** Node command-line flags of the child process. */
  readonly nodeFlags?: readonly string[]
}

/** The task did not complete for a reason other than its input, and can be retried. */
export class SandboxUnavailableError extends Error {
  override readonly name = 'SandboxUnavailableError'
}

const maxQueueLength = 16
const taskTimeoutMs = 60_000
const idleTimeoutMs = 10_000

/**
 * Runs tasks one at a time in a child process, which exists only while it is in use. A thread would
 * not do: one large allocation beyond its heap limit aborts the whole process.
 */
export class Sandbox<Tasks extends Record<string, (input: never) => unknown>>
  implements Disposable
{
  readonly #options: Required<SandboxOptions>
  #child: ChildProcess | undefined
  #pending: PromiseWithResolvers<TaskResponse> | undefined
  readonly #queue = new SerialQueue()
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: SandboxOptions) {
    // The child shares the container, which the kernel may kill as a whole.
    const maxHeapMiB = Math.min(512, Math.max(64, Math.floor(memoryLimitBytes() / 2 ** 20 / 4)))
    this.#options = { maxHeapMiB, nodeFlags: [], ...options }
  }

  /**
   * Rejects with `ResourceLimitError`, `SandboxUnavailableError`, or an `Error` with the name and
   * message of the one that the task threw. A task is skipped if `signal` aborts before its turn.
   */
  async run<Name extends keyof Tasks & string>(
    name: Name,
    input: Parameters<Tasks[Name]>[0],
    signal?: AbortSignal,
  ): Promise<Awaited<ReturnType<Tasks[Name]>>> {
    if (this.#queue.size >= maxQueueLength) {
      throw new SandboxUnavailableError(`${maxQueueLength} expensive tasks are already queued`)
    }
    const { value, error } = await this.#queue.run(() => {
      if (this.#isClosed || signal?.aborted) {
        throw new SandboxUnavailableError('the task expired in the queue')
      }
      return this.#send({ name, input })
    })
    if (error !== undefined) throw Object.assign(new Error(error.message), error)
    return value as Awaited<ReturnType<Tasks[Name]>>
  }

  [Symbol.dispose](): void {
    this.#isClosed = true
    this.#stop(new SandboxUnavailableError('the sandbox is closed'))
  }

  async #send(request: TaskRequest): Promise<TaskResponse> {
    this.#child ??= this.#start()
    this.#stopAfter(taskTimeoutMs)
    try {
      // A child that could not be spawned has no channel, and is about to emit an error.
      if (this.#child.connected) this.#child.send(request)
      this.#pending = Promise.withResolvers()
      return await this.#pending.promise
    } finally {
      this.#pending = undefined
      if (this.#child !== undefined) this.#stopAfter(idleTimeoutMs)
    }
  }

  #start(): ChildProcess {
    const { moduleUrl, maxHeapMiB, nodeFlags } = this.#options
    const child = fork(workerPath, [moduleUrl], {
      execArgv: [...nodeFlags, `--max-old-space-size=${maxHeapMiB}`],
      serialization: 'advanced',
      stdio: 'ignore',
    })
    const fail = (error: Error) => {
      if (child === this.#child) this.#stop(error)
    }
    child.on('message', (response: TaskResponse) => {
      if (child === this.#child) this.#pending?.resolve(response)
    })
    child.on('error', ({ message }) => fail(new SandboxUnavailableError(message)))
    child.on('exit', (code, signal) =>
      fail(
        signal === 'SIGABRT' || signal === 'SIGTRAP'
          ? new ResourceLimitError(`processing needs more than ${maxHeapMiB} MiB`)
          : new SandboxUnavailableError(`the sandbox exited with ${signal ?? code}`),
      ),
    )
    return child
  }

  #stopAfter(timeoutMs: number): void {
    this.#timer?.cancel()
    this.#timer = this.#options.clock.setTimer(timeoutMs, () =>
      this.#stop(new ResourceLimitError(`processing took more than ${timeoutMs} ms`)),
    )
  }

  /** `reason` rejects the task in flight, if there is one. */
  #stop(reason: Error): void {
    this.#timer?.cancel()
    if (this.#child?.pid !== undefined) this.#child.kill('SIGKILL')
    this.#child = undefined
    this.#pending?.reject(reason)
  }
}
