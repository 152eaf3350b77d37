import { expect, it } from 'vitest'
import { SeededRandom } from './seeded-random.ts'
import { SimulatedClock } from './simulated-clock.ts'
import { SimulatedProcess } from './simulated-process.ts'
import { SimulatedTransport } from './simulated-transport.ts'

async function connectPair() {
  const clock = new SimulatedClock()
  const transport = new SimulatedTransport(clock, new SeededRandom(1))
  const server = new SimulatedProcess(clock)
  const address = { host: 'server', port: 1 }
  const received: (number | string)[] = []
  await transport.forProcess('server', server).listen(address, (socket) =>
    socket.handle({
      data: (chunk) => received.push(...chunk),
      drain() {},
      close: () => received.push('end'),
    }),
  )
  const client = transport.forProcess('client', new SimulatedProcess(clock))
  const connect = () => clock.drive(client.connect(address, 100))
  const socket = await connect()
  const advance = () => clock.drive(clock.sleep(10))
  const send = (byte: number) => {
    socket.write([Buffer.of(byte)])
    return advance()
  }
  return { transport, server, socket, received, connect, advance, send }
}

it('delivers bytes in order, then the end of the stream', async () => {
  const { socket, received, advance } = await connectPair()
  for (let byte = 0; byte < 200; byte += 2) socket.write([Buffer.of(byte, byte + 1)])
  socket.end()
  await advance()
  expect(received).toEqual([...Array(200).keys(), 'end'])
})

it('a resumed process reads requests in order', async () => {
  const { server, received, send } = await connectPair()
  server.stop()
  await send(1)
  expect(received).toEqual([])
  server.resume(5)
  await send(2)
  expect(received).toEqual([1, 2])
})

it('delivers no data after a lost write', async () => {
  const { transport, received, send } = await connectPair()
  await send(1)
  transport.lossChance = 1
  await send(2)
  transport.lossChance = 0
  await send(3)
  expect(received).toEqual([1])
})

it('resets and refuses connections to a dead process', async () => {
  const { server, socket, connect, send } = await connectPair()
  const codes: unknown[] = []
  socket.handle({ data() {}, drain() {}, close: (error) => codes.push(error?.code) })
  server.kill()
  await send(1)
  expect(codes).toEqual(['ECONNRESET'])
  await expect(connect()).rejects.toMatchObject({ code: 'ECONNREFUSED' })
})
