/** An application that writes numbered records, idempotently or in transactions. */
import { NaruError, type Producer, type Transaction, TransactionError } from '@naru/client'
import { Application, callLimitMs, type Environment } from './application.ts'
import { inputTopic, timeouts } from './application-options.ts'
import type { Write } from './operation-log.ts'

const keys = ['a', 'b', 'c']

export class Writer {
  readonly application: Application
  readonly #environment: Environment
  readonly #producer: Producer
  readonly #isTransactional: boolean
  readonly #transactionVersion: 1 | 2
  /** The time of the last acknowledgement, by partition. */
  readonly #acknowledgedMs = new Map<number, number>()
  #sequence = 0
  #isInTransaction = false
  /** A transaction whose commit must be repeated before the next can begin. */
  #undecided: Transaction | undefined

  constructor(name: string, environment: Environment, isTransactional: boolean) {
    this.application = new Application(name, environment)
    this.#environment = environment
    this.#isTransactional = isTransactional
    const { client, random } = this.application
    this.#transactionVersion = random.pick([1, 2] as const)
    this.#producer = client.producer({
      lingerMs: random.pick([0, 20]),
      batchSize: random.pick([200, 16_384]),
      ...(isTransactional && {
        transactionalId: name,
        transactionTimeoutMs: timeouts.transactionMs,
        maxTransactionVersion: this.#transactionVersion,
      }),
    })
  }

  /** Resolves with whether the records were written. Never rejects. */
  async write(count: number): Promise<boolean> {
    const { application } = this
    if (application.state !== 'running' || this.#isInTransaction) return false
    if (this.#isTransactional) return this.#writeTransaction(count)
    const writes = this.#createWrites(count)
    const sends = writes.map(async (write) => {
      try {
        await this.#send(this.#producer, write)
        write.outcome = 'applied'
      } catch (error) {
        write.outcome = NaruError.is(error) ? error.outcome : 'unknown'
      }
    })
    await Promise.all(sends)
    return writes.every(({ outcome }) => outcome === 'applied')
  }

  close(): Promise<void> {
    return this.application.close()
  }

  async #writeTransaction(count: number): Promise<boolean> {
    const { application } = this
    const call = <T>(name: string, run: () => Promise<T>) =>
      application.call(name, 2 * callLimitMs, run)
    this.#isInTransaction = true
    let transaction: Transaction | undefined
    let writes: Write[] = []
    let outcome: Write['outcome'] = 'not-applied'
    try {
      await call('repeated commit', async () => this.#undecided?.commit())
      this.#undecided = undefined
      const open = await call('beginTransaction', () => this.#producer.beginTransaction())
      transaction = open
      writes = this.#createWrites(count, open)
      await Promise.all(writes.map((write) => this.#send(open, write)))
      if (application.random.chance(0.25)) await call('abort', () => open.abort())
      else {
        await call('commit', () => open.commit()).catch((error: unknown) => {
          outcome = NaruError.is(error) ? error.outcome : 'unknown'
          throw error
        })
        outcome = 'applied'
      }
    } catch (error) {
      const kind = error instanceof TransactionError ? error.kind : undefined
      if (kind === 'unknown-commit') this.#undecided ??= transaction
      else if (kind === 'fatal') this.#onFatal(error as TransactionError)
      else await call('abort', async () => transaction?.abort()).catch(() => {})
    }
    for (const write of writes) write.outcome = outcome
    this.#isInTransaction = false
    return outcome === 'applied'
  }

  /** Only a commit that cannot be resolved ends a producer, or a timeout before KIP-890. */
  #onFatal(error: TransactionError): void {
    const { application } = this
    if (application.state !== 'running') return
    const isExcused = error.outcome === 'unknown' || this.#transactionVersion === 1
    application.check(isExcused, 'a producer outlives an outage', error)
    void this.close()
  }

  #createWrites(count: number, transaction?: Transaction): Write[] {
    const { name: writer, random } = this.application
    const writes = Array.from({ length: count }, (): Write => {
      const partition = random.below(this.#environment.options.partitions)
      const value = `${writer}:${this.#sequence++}`
      return { writer, partition, value, outcome: 'unknown', ...(transaction && { transaction }) }
    })
    this.#environment.operations.writes.push(...writes)
    return writes
  }

  async #send(sink: Pick<Producer, 'send'>, write: Write): Promise<void> {
    const { partition, value } = write
    const record = { topic: inputTopic, partition, key: this.application.random.pick(keys), value }
    const { offset } = await this.application.call(
      `send ${value}`,
      callLimitMs,
      () => sink.send(record),
      () => this.#acknowledgedMs.get(partition) ?? 0,
    )
    this.#acknowledgedMs.set(partition, this.application.nowMs)
    write.offset = offset
  }
}
