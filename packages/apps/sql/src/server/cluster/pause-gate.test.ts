import { EventEmitter } from 'node:events'
import { expect, it } from 'vitest'
import { PauseGate } from './pause-gate.ts'

class FakeStreams extends EventEmitter {
  state = 'created'
  isPaused = false
  pause = () => Object.assign(this, { isPaused: true })
  resume = () => Object.assign(this, { isPaused: false })

  enter(...states: string[]): void {
    for (this.state of states) this.emit('state', this.state)
  }
}

it('a query runs only after a catch-up that began after its last join', () => {
  const streams = new FakeStreams()
  const gate = new PauseGate(streams as never, { isPaused: false })
  streams.enter('rebalancing')
  expect(gate.beginCatchUp()).toBeUndefined()
  streams.enter('restoring')
  const outdated = gate.beginCatchUp()
  streams.enter('recovering', 'rebalancing', 'running')
  outdated?.()
  expect(streams.isPaused).toBe(true)
  gate.beginCatchUp()?.()
  expect([streams.isPaused, gate.beginCatchUp()]).toEqual([false, undefined])
})

it('a server that learns of a PAUSE after it has joined again processes nothing', () => {
  const streams = new FakeStreams()
  const gate = new PauseGate(streams as never, { isPaused: false })
  streams.enter('running')
  gate.beginCatchUp()?.()
  streams.enter('recovering', 'running')
  expect(streams.isPaused).toBe(true)
  const open = gate.beginCatchUp()
  gate.setPaused({ isPaused: true })
  open?.()
  expect(streams.isPaused).toBe(true)
})
