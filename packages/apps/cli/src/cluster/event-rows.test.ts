import { stripVTControlCharacters } from 'node:util'
import type { ClusterEvent } from '@naru/client'
import { expect, it } from 'vitest'
import { eventLine } from './event-rows.ts'

it('prints the cause of an event unless it is redundant', () => {
  const common = { index: 1n, timestampMs: 0, nodeId: 2 }
  const lineOf = (event: ClusterEvent) => stripVTControlCharacters(eventLine('table')(event))
  const fenced = lineOf({ ...common, type: 'brokerFenced', cause: 'connection lost' })
  expect(fenced).toMatch(/broker 2 +fenced \(connection lost\)\n$/)
  const unfenced = lineOf({ ...common, type: 'brokerUnfenced', cause: 'unfenceBroker' })
  expect(unfenced).toMatch(/broker 2 +unfenced\n$/)
})
