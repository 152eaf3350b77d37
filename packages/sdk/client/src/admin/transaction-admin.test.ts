import { expect, it } from 'vitest'
import { ScriptedBroker } from '../testing/scripted-broker.ts'

it('reports a producer as unknown only if no coordinator moved during the search', async () => {
  const broker = new ScriptedBroker()
  const find = () => broker.clock.drive(broker.client().admin.transactions.findProducer(7n))
  expect(await find()).toBeUndefined()
  broker.faults['ListTransactions'] = () => void broker.leaderEpoch++
  await expect(find()).rejects.toThrow('COORDINATOR_NOT_AVAILABLE')
})
