import { setTimeout as sleep } from 'node:timers/promises'
import { connect, type Producer } from '@naru/client'

/** Delays the commit of each transaction in this process, as a busy cluster would. */
export async function delayCommits(bootstrap: string, delayMs: number): Promise<void> {
  await using client = await connect(bootstrap)
  const prototype: Producer = Object.getPrototypeOf(client.producer())
  const { beginTransaction } = prototype
  prototype.beginTransaction = async function (this: Producer) {
    const transaction = await beginTransaction.call(this)
    const commit = transaction.commit.bind(transaction)
    transaction.commit = () => sleep(delayMs).then(() => commit())
    return transaction
  }
}
