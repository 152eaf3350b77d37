// Tests failure detection after a stream closes. A false positive causes an unnecessary election.

import { SimulatedClock } from '@naru/fakes'
import { beforeEach, expect, it } from 'vitest'
import type { PeerHandshake } from './frame.ts'
import { PeerExitDetector } from './peer-exit-detector.ts'
import type { LinkCloseReason } from './peer-link.ts'

const peer: PeerHandshake = {
  clusterId: 'c',
  nodeId: 2,
  directoryId: 'd',
  incarnationId: 'i',
  isEmpty: false,
  recoveredAtMs: '0',
  host: 'n2',
  port: 1,
}

let clock: SimulatedClock
let deathCount: number
let likelyDeathCount: number
let watch: PeerExitDetector
let responses: (PeerHandshake | LinkCloseReason)[]

beforeEach(() => {
  clock = new SimulatedClock()
  deathCount = 0
  likelyDeathCount = 0
  responses = []
  watch = new PeerExitDetector({
    clock,
    handshake: async () => responses.shift() ?? 'lost',
    onLikelyExit: () => {
      likelyDeathCount++
    },
    onExit: () => {
      deathCount++
    },
  })
})

async function deathsAfterClose(
  end: LinkCloseReason,
  ...probeResults: (PeerHandshake | LinkCloseReason)[]
): Promise<number> {
  responses.push(...probeResults)
  watch.onPeerDisconnected(peer, end)
  await clock.drive(clock.sleep(1_000))
  return deathCount
}

it('reports a peer dead after its shutdown notice', async () => {
  expect(await deathsAfterClose('shutdown')).toBe(1)
})

it('does not report a peer whose stream broke or whose probe timed out', async () => {
  expect(await deathsAfterClose('lost')).toBe(0)
  expect(await deathsAfterClose('refused', 'lost')).toBe(0)
  expect(await deathsAfterClose('ended', 'refused', 'lost')).toBe(0)
})

it('does not report a peer that responds to a probe', async () => {
  expect(await deathsAfterClose('refused', peer)).toBe(0)
})

it('reports a peer dead after two refused connections', async () => {
  expect(await deathsAfterClose('refused', 'refused', 'refused')).toBe(1)
})

it('reports a peer dead when a different incarnation responds', async () => {
  expect(await deathsAfterClose('refused', { ...peer, incarnationId: 'j' })).toBe(1)
})

it.each([
  [[peer], 0],
  [['lost'], 0],
  [['refused', peer], 1],
] as const)('reports a likely exit only after a refused probe (%#)', async (results, expected) => {
  expect(await deathsAfterClose('refused', ...results)).toBe(0)
  expect(likelyDeathCount).toBe(expected)
})
