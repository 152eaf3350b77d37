import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { closeConnection, type Handler, type HandlerContext } from './handler.ts'
import { RequestGate } from './request-gate.ts'

function setUp() {
  const gate = new RequestGate()
  const handled: unknown[] = []
  const closers: (() => void)[] = []
  const handler = gate.guard({
    api: apis.produce,
    isPipelined: true,
    handle: (request) => handled.push(request),
  } as Handler)
  const context = { onClose: (close) => void closers.push(close) } as HandlerContext
  return { gate, handled, closers, send: (request: string) => handler.handle(request, context) }
}

it('requests wait until the gate opens, then run in arrival order', async () => {
  const { gate, handled, send } = setUp()
  const responses = [send('a'), send('b')]
  expect(handled).toEqual([])
  gate.open()
  expect(await Promise.all([...responses, send('c')])).toEqual([1, 2, 3])
})

it('a held request is dropped when its connection closes', async () => {
  const { gate, handled, closers, send } = setUp()
  const response = send('a')
  for (const close of closers) close()
  expect(await response).toBe(closeConnection)
  gate.open()
  expect(handled).toEqual([])
})

it('a wait ends when its signal aborts or the gate opens', async () => {
  const { gate } = setUp()
  const [cancelled, patient] = [new AbortController(), new AbortController()]
  const waits = [cancelled, patient].map(({ signal }) => gate.wait(signal).then(() => gate.isOpen))
  cancelled.abort()
  expect(await waits[0]).toBe(false)
  gate.open()
  expect(await waits[1]).toBe(true)
})
