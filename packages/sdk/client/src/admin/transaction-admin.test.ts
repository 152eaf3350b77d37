import { expect, it } from 'vitest'
import { ScriptedBroker } from '../testing/scripted-broker.ts'

it('reports a producer as unknown only if no coordinator moved during the search', async () => {
  const broker = new ScriptedBroker()
  const find = () => broker.clock.drive(broker.client().admin.transactions.findProducer(7n))
  expect(await find()).toBeUndefined()
  broker.faults['ListTransactions'] = () => void broker.leaderEpoch++
  await expect(find()).rejects.toThrow('COORDINATOR_NOT_AVAILABLE')
})

it('asks for a filter if a listing is too large for the broker', async () => {
  const broker = new ScriptedBroker()
  broker.failNext('ListTransactions', 'POLICY_VIOLATION')
  await expect(broker.clock.drive(broker.client().admin.transactions.list())).rejects.toThrow(
    'Too many transactional ids match; filter them by state',
  )
})
