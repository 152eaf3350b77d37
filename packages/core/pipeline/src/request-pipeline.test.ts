import { type KafkaError, kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { type InterceptedRequest, type Interceptor, RequestPipeline } from './index.ts'

const request = {} as InterceptedRequest

function recording(events: string[], name: string, denial?: KafkaError): Interceptor {
  return (_, exchange) => {
    events.push(name)
    exchange.onComplete(({ status }) => events.push(`${name} ${status}`))
    return denial
  }
}

it('interceptors run up to the first denial, and complete once in reverse order', () => {
  const events: string[] = []
  const denial = kafkaErrors.TOPIC_AUTHORIZATION_FAILED.withMessage('denied')
  const interceptors = [
    recording(events, 'a'),
    recording(events, 'b', denial),
    recording(events, 'c'),
  ]
  const exchange = new RequestPipeline({ interceptors }).begin(request)
  exchange.complete('completed')
  exchange.complete('cancelled')
  expect(exchange.denial).toBe(denial)
  expect(events).toEqual(['a', 'b', 'b denied', 'a denied'])
})

it('a throwing interceptor fails the request', () => {
  const events: string[] = []
  const interceptors = [recording(events, 'a'), () => expect.unreachable()]
  expect(() => new RequestPipeline({ interceptors }).begin(request)).toThrow()
  expect(events).toEqual(['a', 'a failed'])
})

it('callers are anonymous by default, and their client id is bounded', () => {
  const header = () => 'x'.repeat(1_000)
  const peer = { protocol: 'http', listener: 'L', clientAddress: '::1', header } as const
  expect(new RequestPipeline().contextOf(peer)).toMatchObject({
    principal: 'User:ANONYMOUS',
    clientId: 'x'.repeat(255),
  })
})
