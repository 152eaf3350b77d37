import { expect, it } from 'vitest'
import { PacedConnection, PacedReads } from './paced-reads.ts'

function setUp(count: number) {
  const immediates: (() => void)[] = []
  const time = { nowMs: 0 }
  const reads = new PacedReads({
    monotonic: () => time.nowMs,
    setImmediate: (callback) => void immediates.push(callback),
  })
  const connections = Array.from({ length: count }, () => new PacedConnection(() => {}))
  for (const connection of connections) reads.connections.add(connection)
  /** Polls in a fixed order. Each connection has input that takes `readMs`. */
  const tick = (readMs: number) => {
    const read = connections.keys().filter((index) => {
      const connection = connections[index] as PacedConnection
      if (connection.isPaused) return false
      reads.onFrame(connection)
      time.nowMs += readMs
      reads.onFrame(connection)
      return true
    })
    const indexes = read.toArray()
    for (const callback of immediates.splice(0)) callback()
    return indexes
  }
  return { reads, connections, tick }
}

it('reads every connection in each tick while there is time', () => {
  const { tick } = setUp(3)
  for (let count = 0; count < 3; count++) expect(tick(5)).toEqual([0, 1, 2])
})

it('reads every connection before it reads any again', () => {
  const { tick } = setUp(5)
  const ticks = Array.from({ length: 6 }, () => tick(10))
  expect(ticks).toEqual([[0, 1], [2, 3], [4], [0, 1], [2, 3], [4]])
})

it('pauses only a connection that adds to a backlog, until its own calls are open', () => {
  const { reads, connections } = setUp(3)
  const [busy, other] = connections as [PacedConnection, PacedConnection]
  const paused = () => connections.map(({ isPaused }) => isPaused)
  const backlog = Array.from({ length: 256 }, () => reads.addUnopened(busy))
  expect(paused()).toEqual([false, false, false])
  backlog.push(reads.addUnopened(busy))
  const onOpened = reads.addUnopened(other)
  expect(paused()).toEqual([true, true, false])
  onOpened()
  expect(paused()).toEqual([true, false, false])
  for (const each of backlog) each()
  expect(paused()).toEqual([false, false, false])
})
