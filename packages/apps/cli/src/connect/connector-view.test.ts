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
