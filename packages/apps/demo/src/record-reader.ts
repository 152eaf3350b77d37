import { type Client, NaruError } from '@naru/client'
import { type ClusterAccess, connectTo } from './cluster/connection.ts'
import { waitFor } from './wait.ts'

/**
 * Tails the numbered records of a topic. Uses its own client, because a long-polling fetch blocks
 * other responses on the same connection.
 */
export class RecordReader {
  readonly numbers: number[] = []
  /** The error that stopped the consumer. */
  failure: unknown
  readonly #stop = new AbortController()
  /** The offset of the latest record that was read, by partition. */
  readonly #positions = new Map<number, bigint>()
  readonly #reading: Promise<void>

  constructor(cluster: ClusterAccess, topic: string) {
    this.#reading = this.#read(cluster, topic)
  }

  /** Resolves once the consumer has read the last of `stored`, or has failed. */
  async catchUp({ lastOffsets }: StoredRecords): Promise<void> {
    await waitFor('the consumer to read the last records', (reportProgress) => {
      reportProgress(this.numbers.length)
      const isRead = ([partition, last]: [number, bigint]) =>
        (this.#positions.get(partition) ?? -1n) >= last
      return this.failure !== undefined || lastOffsets.entries().every(isRead)
    })
  }

  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#reading
  }

  async #read(cluster: ClusterAccess, topic: string): Promise<void> {
    try {
      await using client = await connectTo(cluster, { signal: this.#stop.signal })
      while (!this.#stop.signal.aborted) await this.#consume(client, topic)
    } catch (error) {
      this.failure = error
    }
  }

  /**
   * Returns on OFFSET_OUT_OF_RANGE so that the caller resumes from the log start. The audit then
   * reports only the deleted records as lost.
   */
  async #consume(client: Client, topic: string): Promise<void> {
    const { signal } = this.#stop
    try {
      for await (const { value, partition, offset } of client.consume(topic, {
        from: 'earliest',
        signal,
      })) {
        this.numbers.push(Number(value))
        this.#positions.set(partition, offset)
      }
    } catch (error) {
      if (!(NaruError.is(error) && error.kafka?.name === 'OFFSET_OUT_OF_RANGE')) throw error
    }
  }
}

interface StoredRecords {
  readonly numbers: readonly number[]
  /** By partition. */
  readonly lastOffsets: ReadonlyMap<number, bigint>
}

/** Reads all records that are currently in the topic. */
export async function readStored(client: Client, topic: string): Promise<StoredRecords> {
  const numbers: number[] = []
  const lastOffsets = new Map<number, bigint>()
  for await (const record of client.consume(topic, { from: 'earliest', untilEnd: true })) {
    numbers.push(Number(record.value))
    lastOffsets.set(record.partition, record.offset)
  }
  return { numbers, lastOffsets }
}
