/**
 * The workload of `naru demo exactly-once`. The bank writes random transfer orders to a topic. A
 * *processor* debits the payer, and writes a second order that credits the payee. At the end, the
 * bank compares the processors' balances with its own bookkeeping.
 */
import { randomInt } from 'node:crypto'
import type { Client, Producer } from '@naru/client'
import type { DemoResources } from '../demo-resources.ts'
import {
  accountCount,
  Balances,
  type BankSettings,
  balancesTopic,
  type Order,
  ordersTopic,
  partitions,
  producerOptions,
  transactionalIdOf,
} from './ledger.ts'
import { SupervisedProcessor } from './supervised-processor.ts'

export interface BankAudit {
  readonly transfers: number
  readonly commits: number
  readonly wrongBalances: readonly { account: number; expected: number; actual: number }[]
}

const transferIntervalMs = 10
const maxAmount = 100

export class Bank implements AsyncDisposable {
  readonly client: Client
  readonly settings: BankSettings
  /** Indexed by partition. */
  readonly processors: readonly SupervisedProcessor[]
  readonly #producer: Producer<number, Order | number>
  readonly #expected = new Balances()
  readonly #timer = setInterval(() => void this.#orderTransfer(), transferIntervalMs)
  #transfers = 0
  #failure: unknown

  private constructor(client: Client, settings: BankSettings) {
    this.client = client
    this.settings = settings
    this.processors = partitions.map((partition) => new SupervisedProcessor(settings, partition))
    this.#producer = client.producer(producerOptions)
  }

  static async open(
    client: Client,
    resources: DemoResources,
    settings: BankSettings,
  ): Promise<Bank> {
    resources.claim(settings.name)
    for (const topic of [ordersTopic(settings), balancesTopic(settings)])
      await resources.createTopic(topic, partitions.length)
    return new Bank(client, settings)
  }

  /** Stops ordering, lets the processors finish, and checks every account. */
  async audit(): Promise<BankAudit> {
    clearInterval(this.#timer)
    // The first pass completes the debits. The second completes the credits that those have
    // written.
    await this.#drain()
    await this.#drain()
    if (this.#failure !== undefined) throw this.#failure
    await this[Symbol.asyncDispose]()
    const { client, settings } = this
    // The last commits are visible only once their markers are written. Fencing waits for that.
    if (settings.isTransactional)
      await client.admin.transactions.fenceProducers(
        partitions.map((partition) => transactionalIdOf(settings, partition)),
      )
    const stored = await Balances.read(client, settings, partitions)
    const accounts = Array.from({ length: accountCount }, (_, account) => {
      return { account, expected: this.#expected.of(account), actual: stored.of(account) }
    })
    return {
      transfers: this.#transfers,
      commits: this.processors.reduce((sum, { commits }) => sum + commits, 0),
      wrongBalances: accounts.filter(({ expected, actual }) => expected !== actual),
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all(this.processors.map((processor) => processor[Symbol.asyncDispose]()))
  }

  async #orderTransfer(): Promise<void> {
    const payer = randomInt(accountCount)
    const payee = (payer + randomInt(1, accountCount)) % accountCount
    const amount = randomInt(1, maxAmount + 1)
    try {
      await this.#producer.send({
        topic: ordersTopic(this.settings),
        key: payer,
        value: { amount, payee },
      })
      this.#expected.add(payer, -amount)
      this.#expected.add(payee, amount)
      this.#transfers++
    } catch (error) {
      this.#failure ??= error
    }
  }

  /** Appends an empty credit to each partition, and waits until it is processed. */
  async #drain(): Promise<void> {
    const topic = ordersTopic(this.settings)
    const written = await this.#producer.sendAll(
      partitions.map((key) => ({ topic, key, value: { amount: 0 } })),
    )
    await Promise.all(
      written.map(({ partition, offset }) => this.processors[partition]?.waitForOffset(offset)),
    )
  }
}
