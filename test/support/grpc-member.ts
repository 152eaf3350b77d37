/** A consumer group member on a gRPC Consume stream. */
import { GrpcStub, type Message, type StubStream } from './grpc-stub.ts'

interface Batch {
  readonly topic: string
  readonly partition: number
  readonly records: readonly { readonly offset: string; readonly value: Buffer }[]
}

export class GrpcMember implements Disposable {
  readonly #stub: GrpcStub
  readonly stream: StubStream
  /** The received record values, as strings. */
  readonly values: string[] = []
  /** Whether each batch is reported as processed on receipt. */
  autoProcess: boolean

  constructor(address: string, start: object, { autoProcess = true } = {}) {
    this.#stub = new GrpcStub(address, 'ConsumerService')
    this.stream = this.#stub.bidiStream('Consume')
    this.autoProcess = autoProcess
    this.stream.call.on('data', ({ batch }: { batch?: Batch }) => {
      if (batch === undefined) return
      this.values.push(...batch.records.map(({ value }) => String(value)))
      if (this.autoProcess) this.process(batch)
    })
    this.stream.send({ start })
  }

  get batches(): readonly Batch[] {
    return this.stream.all('batch') as unknown as Batch[]
  }

  /** The ids of the assigned partitions. Assumes a single topic. */
  get partitions(): number[] {
    const partitions = new Set<number>()
    const resolvePartitions = (frame: unknown) =>
      ((frame as Message | undefined)?.['partitions'] as { partition: number }[] | undefined) ?? []
    for (const { assigned, revoked } of this.stream.frames) {
      for (const { partition } of resolvePartitions(assigned)) partitions.add(partition)
      for (const { partition } of resolvePartitions(revoked)) partitions.delete(partition)
    }
    return [...partitions].sort()
  }

  /** Reports the first `count` records of a batch as processed. */
  process({ topic, partition, records }: Batch, count = records.length): void {
    const offset = String(BigInt(records[count - 1]?.offset ?? -1) + 1n)
    this.stream.send({ processed: { offsets: [{ topic, partition, offset }] } })
  }

  until(description: string, condition: () => boolean): Promise<true> {
    const describe = () =>
      `${description} (partitions [${this.partitions}], ${this.values.length} records)`
    return this.stream.until(describe(), () => condition() || undefined)
  }

  /** Half-closes the stream and waits for its status. */
  async leave(): Promise<void> {
    this.stream.call.end()
    await this.stream.ended
  }

  [Symbol.dispose](): void {
    this.stream.call.cancel()
    this.#stub[Symbol.dispose]()
  }
}
