import { expect, it } from 'vitest'
import { stateOf } from './connector-view.ts'

it.each([
  ['RUNNING', ['RUNNING'], 'RUNNING'],
  ['RUNNING', ['FAILED'], 'FAILED'],
  ['RUNNING', ['RUNNING', 'FAILED'], 'FAILED'],
  ['RUNNING', ['RESTARTING'], 'RESTARTING'],
  ['RUNNING', ['RUNNING', 'RESTARTING'], 'DEGRADED'],
  ['PAUSED', ['PAUSED'], 'PAUSED'],
])('shows a %s connector with the tasks %j as %s', (state, states, expected) => {
  const tasks = states.map((it, id) => ({ id, state: it, worker_id: null }))
  expect(stateOf({ name: 'a', type: 'sink', connector: { state }, tasks })).toBe(expected)
})

it.each([
  [[true], 'RETRYING'],
  [[true, false], 'DEGRADED'],
])('shows running tasks, of which %j are retrying, as %s', (flags, expected) => {
  const retrying = { reason: 'down', since: '2026-01-01T00:00:00.000Z' }
  const tasks = flags.map((it, id) => ({
    id,
    state: 'RUNNING',
    worker_id: null,
    ...(it && { retrying }),
  }))
  expect(stateOf({ name: 'a', type: 'sink', connector: { state: 'RUNNING' }, tasks })).toBe(
    expected,
  )
})
