import { onCluster, onTopic, type RequestContext, RequestPipeline } from '@naru/pipeline'
import type { ClientQuotas } from '@naru/quotas'
import { expect, it } from 'vitest'
import { QuotaMeter } from './quota-meter.ts'

const write = onTopic('WRITE', 'orders')
const alter = onCluster('ALTER')

it.each([
  ['exempts the mirror append of an administrator', 'admin', 'Produce', [alter, write], 0],
  ['charges the mirror append of any other user', 'eve', 'Produce', [alter, write], 7],
  ["charges an administrator's ordinary write", 'admin', 'Produce', [write], 7],
  ['charges other requests that need ALTER', 'admin', 'CreateAcls', [alter], 7],
])('%s', (_, user, api, actions, throttleTimeMs) => {
  const exceeded = { isEmpty: false, charge: () => 7 } as unknown as ClientQuotas
  const isAdmin = ({ principal }: RequestContext) => principal === 'User:admin'
  const { interceptor } = new QuotaMeter(exceeded, { monotonic: () => 0 }, isAdmin)
  const context = { principal: `User:${user}`, clientId: 'naru-mirror' } as RequestContext
  const pipeline = new RequestPipeline({ interceptors: [interceptor] })
  const exchange = pipeline.begin({ protocol: 'kafka', api, context, actions: () => actions })
  exchange.complete('completed')
  expect(exchange.throttleTimeMs).toBe(throttleTimeMs)
})
