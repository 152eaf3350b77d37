/** Consumes all partitions with `kcat -C`, and restarts from the beginning if kcat exits. */
import type { Poll } from '../checker/operation-log.ts'
import type { OperationRecorder } from '../operation-recorder.ts'
import { ClientProcess } from './client-process.ts'

export interface Topic {
  readonly bootstrap: string
  readonly name: string
  readonly partitions: number
}

export class KcatReader {
  readonly #client: string
  readonly #topic: Topic
  readonly #recorder: OperationRecorder
  readonly #logFile: string
  /** The records printed during the current event-loop tick, by partition. */
  readonly #buffered = new Map<number, [number, string][]>()
  #process: ClientProcess
  #isRunning = true

  constructor(client: string, topic: Topic, recorder: OperationRecorder, logFile: string) {
    this.#client = client
    this.#topic = topic
    this.#recorder = recorder
    this.#logFile = logFile
    this.#process = this.#start()
  }

  kill(): Promise<void> {
    this.#isRunning = false
    return this.#process.kill()
  }

  #start(): ClientProcess {
    const { bootstrap, name, partitions } = this.#topic
    const partitionIds = Array.from({ length: partitions }, (_, partition) => partition)
    this.#recorder.add({
      kind: 'assign',
      client: this.#client,
      partitions: partitionIds,
      atMs: Date.now(),
    })
    const flags = ['-C', '-q', '-u', '-E', '-o', 'beginning', '-f', '%p %o %s\\n']
    const settings = ['-X', 'reconnect.backoff.max.ms=500', '-X', 'socket.timeout.ms=5000']
    const args = [...flags, ...settings, '-b', bootstrap, '-t', name]
    const child = new ClientProcess(['kcat', ...args], this.#logFile, (line) => this.#onLine(line))
    void child.exited.then(() => {
      if (this.#isRunning) this.#process = this.#start()
    })
    return child
  }

  #onLine(line: string): void {
    const [partition, offset, value = ''] = line.split(' ')
    if (this.#buffered.size === 0) setImmediate(() => this.#flush())
    const records = this.#buffered.get(Number(partition)) ?? []
    records.push([Number(offset), value])
    this.#buffered.set(Number(partition), records)
  }

  #flush(): void {
    for (const [partition, records] of this.#buffered) {
      const poll: Poll = {
        kind: 'poll',
        client: this.#client,
        partition,
        endMs: Date.now(),
        records,
      }
      this.#recorder.add(poll)
    }
    this.#buffered.clear()
  }
}
