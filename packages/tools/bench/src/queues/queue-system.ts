/** A job queue and its servers, as the loads of a comparison see them. */
export interface QueueSystem {
  readonly name: string
  createQueue(name: string): Promise<BenchQueue>
  /** The CPU milliseconds of all servers since an arbitrary time. */
  cpuMs(): Promise<number>
}

export interface BenchQueue {
  /** Sends `count` jobs in one call, and resolves once they are acknowledged. */
  send(count: number): Promise<unknown>
  startWorker(worker: BenchWorker): AsyncDisposable
}

export interface BenchWorker {
  readonly concurrency: number
  handle(): Promise<unknown>
  /** Called when the server has confirmed that a job is finished. */
  onCompleted(): void
  onError(error: unknown): void
}

export const jobData = 'x'.repeat(100)
