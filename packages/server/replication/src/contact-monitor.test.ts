import { type MessageStream, silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { ContactMonitor } from './contact-monitor.ts'

/** The monitor of voter 1, with a stream from voter 2. No ping gets a response. */
function setup() {
  const clock = new SimulatedClock()
  const monitor = new ContactMonitor({ clock, logger: silentLogger })
  const ping = vi.fn(async () => false)
  const isRemote = (nodeId: number) => nodeId !== 1
  monitor.start({ voterIds: () => [1, 2, 3], isRemote, hasLease: () => true, ping })
  const handle = vi.fn<MessageStream['handle']>()
  const stream = { receivedBytes: 0, handle, send: () => true, end() {}, reset() {} }
  monitor
    .observe({ open: () => stream, listen: vi.fn() })
    .open({ host: 'peer', port: 1 }, 'peer')
    .handle({ message() {}, drain() {}, close() {} })
  const receive = (message: object) => handle.mock.lastCall?.[0].message(message)
  receive({ handshake: { nodeId: 2 } })
  return { monitor, stream, ping, receive, pass: (ms: number) => clock.drive(clock.sleep(ms)) }
}

it('counts the bytes of a message that takes seconds to arrive', async () => {
  const { monitor, stream, pass } = setup()
  for (let step = 0; step < 20; step++) {
    expect(monitor.mustHold(() => {})).toBe(false)
    stream.receivedBytes += 1_000
    await pass(200)
  }
})

it('holds the first write after a silence until the next message', async () => {
  const { monitor, stream, receive, pass } = setup()
  const onRelease = vi.fn()
  stream.receivedBytes += 1_000
  await pass(400)
  expect(monitor.mustHold(onRelease)).toBe(true)
  await pass(200)
  expect(onRelease).not.toHaveBeenCalled()
  receive({})
  expect(onRelease).toHaveBeenCalledOnce()
})

it('pings only while there are acks=1 writes', async () => {
  const { monitor, ping, pass } = setup()
  await pass(250)
  expect(ping).not.toHaveBeenCalled()
  monitor.mustHold(() => {})
  await pass(11_000)
  expect(ping).toHaveBeenCalled()
  ping.mockClear()
  await pass(11_000)
  expect(ping).not.toHaveBeenCalled()
})
