import { expect, it } from 'vitest'
import { ScriptedBroker } from './testing/scripted-broker.ts'

const broker = new ScriptedBroker()
const client = broker.client()

it.each([
  ['acks', 1],
  ['compression', 'brotli'],
  ['maxTransactionVersion', 3],
  ['transactionTimeoutMs', 0],
  ['transactionalId', null],
])('a producer rejects %s: %s', (name, value) => {
  expect(() => client.producer({ [name]: value })).toThrow(`${name} must`)
})

it.each([
  ['commit', false],
  ['protocol', 'new'],
  ['concurrency', 0],
  ['orderBy', 'partitions'],
])('a group consumer rejects %s: %s', async (name, value) => {
  const options = { [name]: value }
  const processing = client.consumer({ groupId: 'g', ...options }).process('t', () => {}, options)
  await expect(processing).rejects.toThrow(`${name} must`)
})

it.each([0, 'beginning', undefined])('rejects the position %s', async (position) => {
  const resolving = client.offsets('t', position as never)
  await expect(broker.clock.drive(resolving)).rejects.toThrow('A position must be')
})
