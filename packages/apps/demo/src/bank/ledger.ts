/** The records of `naru demo exactly-once`. Both topics are keyed by account number. */
import { type Client, serdes } from '@naru/client'
import type { ClusterAccess } from '../cluster/connection.ts'

export const accountCount = 30
export const openingBalance = 10_000
/** Each processor owns one partition of both topics. */
export const partitions = [0, 1, 2]

/** With `payee`, debits the account and credits the payee. Without, credits the account. */
export interface Order {
  readonly amount: number
  readonly payee?: number
}

export interface BankSettings extends ClusterAccess {
  /** The group id, and the prefix of the topics and transactional ids. */
  readonly name: string
  readonly isTransactional: boolean
}

export const ordersTopic = ({ name }: BankSettings) => `${name}-orders`
export const balancesTopic = ({ name }: BankSettings) => `${name}-balances`
export const transactionalIdOf = ({ name }: BankSettings, partition: number) =>
  `${name}-${partition}`

export const producerOptions = {
  keySerializer: serdes.int32,
  valueSerializer: serdes.json<Order | number>(),
  partitioner: ({ key }: { readonly key: number | null }) => (key ?? 0) % partitions.length,
}

export class Balances {
  readonly #byAccount = new Map<number, number>()

  /** Reads the last committed balance of each account in these partitions. */
  static async read(
    client: Client,
    settings: BankSettings,
    selected: readonly number[],
  ): Promise<Balances> {
    const balances = new Balances()
    const records = client.consume(balancesTopic(settings), {
      from: 'earliest',
      untilEnd: true,
      partitions: selected,
    })
    for await (const { key, value } of records)
      balances.#byAccount.set(serdes.int32.deserialize(key as Buffer), Number(value))
    return balances
  }

  of(account: number): number {
    return this.#byAccount.get(account) ?? openingBalance
  }

  /** Returns the new balance, which may be negative. */
  add(account: number, amount: number): number {
    this.#byAccount.set(account, this.of(account) + amount)
    return this.of(account)
  }
}
