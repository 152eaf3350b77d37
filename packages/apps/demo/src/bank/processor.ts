/** A child process that applies the orders of one partition. It exits on any error. */

import { type BatchRecord, type ProducerRecord, type RecordSink, serdes } from '@naru/client'
import { connectTo } from '../cluster/connection.ts'
import {
  Balances,
  type BankSettings,
  balancesTopic,
  type Order,
  ordersTopic,
  producerOptions,
  transactionalIdOf,
} from './ledger.ts'

export const processorUrl = import.meta.url

async function processOrders(settings: BankSettings, partition: number): Promise<never> {
  const { name: groupId, isTransactional } = settings
  let shouldCrash = false
  process.on('message', () => {
    shouldCrash = true
  })
  const client = await connectTo(settings)
  const transactionalId = isTransactional ? transactionalIdOf(settings, partition) : undefined
  const producer = client.producer({ ...producerOptions, transactionalId })
  // Completes the predecessor's transaction, so that the balances and the offset below agree.
  if (isTransactional) await producer.initTransactions()
  const balances = await Balances.read(client, settings, [partition])
  const consumer = client.partitionConsumer({
    groupId,
    keyDeserializer: serdes.int32,
    valueDeserializer: serdes.json<Order>(),
  })
  await consumer.assign([{ topic: ordersTopic(settings), partition }])
  for (;;) {
    const [batch] = await consumer.poll()
    if (batch === undefined) continue
    const write = async (sink: RecordSink<number, Order | number>) => {
      await sink.sendAll(batch.records.flatMap((order) => apply(order, balances, settings)))
      // The worst moment: the output is written, but the input is not committed.
      if (shouldCrash) process.kill(process.pid, 'SIGKILL')
    }
    if (isTransactional) {
      await producer.transaction((transaction) =>
        Promise.all([
          write(transaction),
          transaction.sendOffsets(consumer.positions(), consumer.groupMetadata),
        ]),
      )
    } else {
      await write(producer)
      await consumer.commit()
    }
    process.send?.(Number(batch.nextOffset))
  }
}

function apply(
  { key, value }: BatchRecord<number, Order>,
  balances: Balances,
  settings: BankSettings,
): ProducerRecord<number, Order | number>[] {
  const { amount, payee } = value as Order
  const balance = balances.add(key as number, payee === undefined ? amount : -amount)
  const update = { topic: balancesTopic(settings), key, value: balance }
  if (payee === undefined) return [update]
  return [update, { topic: ordersTopic(settings), key: payee, value: { amount } }]
}

if (import.meta.main) {
  process.on('disconnect', () => process.exit())
  const [settings = '', partition] = process.argv.slice(2)
  await processOrders(JSON.parse(settings), Number(partition))
}
