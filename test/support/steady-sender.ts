/** A kafkajs producer with default configs that sends 100 records/s in an open loop. */
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { Acknowledgements } from './acknowledgements.ts'

const intervalMs = 10

export class SteadySender implements AsyncDisposable {
  readonly acknowledged: Acknowledgements
  readonly #producer: Producer
  readonly #topic: string
  readonly #inFlight: Set<Promise<void>> = new Set()
  readonly #timer: NodeJS.Timeout
  #next = 0
  #failed = 0

  private constructor(producer: Producer, topic: string) {
    this.#producer = producer
    this.#topic = topic
    this.acknowledged = new Acknowledgements(topic)
    this.#timer = setInterval(() => this.#send(), intervalMs)
  }

  static async start(bootstrap: string, topic: string): Promise<SteadySender> {
    const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
    const producer = kafka.producer()
    await producer.connect()
    return new SteadySender(producer, topic)
  }

  /** The number of failed sends. */
  get failed(): number {
    return this.#failed
  }

  /** Stops producing and waits for in-flight records. */
  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all(this.#inFlight)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer)
    await this.#producer.disconnect()
  }

  #send(): void {
    const value = this.#next++
    const sending = this.#producer
      .send({ topic: this.#topic, messages: [{ value: String(value) }] })
      .then(
        () => this.acknowledged.record(value),
        // All five retries failed, so the record was never acknowledged.
        () => {
          this.#failed++
        },
      )
      .finally(() => this.#inFlight.delete(sending))
    this.#inFlight.add(sending)
  }
}
