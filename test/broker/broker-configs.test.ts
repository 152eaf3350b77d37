import { once } from 'node:events'
import { connect } from 'node:net'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { BrokerDriver } from '../support/broker-driver.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { alter, batch, describeConfigs, operations, produce } from '../support/requests.ts'

const key = 'message.max.bytes'

async function produceLarge(client: BrokerDriver) {
  const request = produce([{ topic: 'orders', records: batch(['x'.repeat(2_000)]) }])
  const { responses } = await client.requestRaw(apis.produce, 9, request)
  return responses[0]?.partitionResponses[0]?.errorCode
}

it('dynamic defaults apply to live logs by precedence and survive a restart', async () => {
  await using broker = await BrokerProcess.start([`${key}=1000`])
  await using client = new BrokerDriver(broker.bootstrap)
  const set = (name: string, value: string) =>
    alter(name, [[key, operations.set, value]], { type: 4 })
  await client.createTopic('orders')
  expect(await produceLarge(client)).toBe(kafkaErrors.MESSAGE_TOO_LARGE.code)
  await client.requestRaw(apis.incrementalAlterConfigs, 1, set('', '5000'))
  expect(await produceLarge(client)).toBe(0)
  await client.requestRaw(apis.alterConfigs, 2, set('1', '1500'))
  expect(await produceLarge(client)).toBe(kafkaErrors.MESSAGE_TOO_LARGE.code)
  await client.requestRaw(apis.alterConfigs, 2, alter('1', [], { type: 4 }))

  await broker.stop()
  await broker.restart()
  await using restarted = new BrokerDriver(broker.bootstrap)
  await restarted.waitForTopic('orders', 1)
  expect(await produceLarge(restarted)).toBe(0)
  const request = describeConfigs([{ type: 4, name: '1', keys: [key] }], { includeSynonyms: true })
  const { results } = await restarted.requestRaw(apis.describeConfigs, 4, request)
  expect(results[0]?.configs[0]?.synonyms).toEqual([
    { name: key, value: '5000', source: 3 },
    { name: key, value: '1000', source: 4 },
    { name: key, value: '1048588', source: 5 },
  ])
})

it('a listener on 0.0.0.0 accepts IPv6 connections', async () => {
  await using broker = await BrokerProcess.start(['listeners=PLAINTEXT://0.0.0.0:0'])
  const socket = connect(broker.port, '::1')
  await expect(once(socket, 'connect')).resolves.toEqual([])
  socket.destroy()
})

it('a dynamic connection override applies to new connections', async () => {
  await using broker = await BrokerProcess.start()
  await using client = new BrokerDriver(broker.bootstrap)
  const change = ['max.connections.per.ip.overrides', operations.set, '127.0.0.1:1'] as const
  await client.requestRaw(apis.incrementalAlterConfigs, 1, alter('', [change], { type: 4 }))
  const socket = connect(broker.port, '127.0.0.1').on('error', () => {})
  await expect.poll(() => broker.log, { timeout: 30_000 }).toContain('connection-limit-reached')
  socket.destroy()
})
