// A broker must report the ports that it actually bound, even with port 0, and its directories.
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { describeConfigs } from '../support/requests.ts'
import { WireClient } from '../support/wire-client.ts'

it('DescribeConfigs reports the bound ports', async () => {
  await using broker = await BrokerProcess.start([
    'listeners=PLAINTEXT://127.0.0.1:0',
    'naru.grpc.listeners=127.0.0.1:0',
  ])
  const line = broker.log.split('\n').find((entry) => entry.includes('"event":"broker-ready"'))
  const ready: { grpc: { port: number } } = JSON.parse(line ?? '{}')
  const keys = ['listeners', 'naru.grpc.listeners', 'naru.grpc.advertised.listeners']
  await using client = new WireClient(broker.bootstrap)
  const request = describeConfigs([{ type: 4, name: '1', keys }])
  const response = await client.request(apis.describeConfigs, 4, request)
  if (typeof response === 'string')
    throw new Error(`Expected a response, but the connection was ${response}`)
  const configs = response.results[0]?.configs.map(({ name, value }) => [name, value])
  expect(Object.fromEntries(configs ?? [])).toEqual({
    listeners: `PLAINTEXT://${broker.bootstrap}`,
    'naru.grpc.listeners': `127.0.0.1:${ready.grpc.port}`,
    'naru.grpc.advertised.listeners': `127.0.0.1:${ready.grpc.port}`,
  })
  expect(ready.grpc.port).toBeGreaterThan(0)
})

it('the log names the data directories', async () => {
  await using broker = await BrokerProcess.start()
  expect(broker.log).toContain(`"logDirs":${JSON.stringify([broker.dataDirectory])}`)
})
