import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import type { PeerHandshake } from '../peers/frame.ts'
import { MemoryDisk, MemoryRaftStorage } from '../storage/memory-raft-storage.ts'
import { votersOf } from '../storage/raft-storage.ts'
import { contactIntervalMs, maybeBootstrap } from './bootstrap.ts'

const address = { host: 'localhost', port: 9_292 }
const info = vi.fn()
const logger = { ...silentLogger, info }

/** Starts one of three empty voters. Another peer shows its log after `contactMs`. */
async function votersAfterStart(
  nodeId: number,
  contactMs = Number.POSITIVE_INFINITY,
  settings: { awaitsSurvivors?: boolean } = {},
) {
  const clock = new SimulatedClock()
  const disk = new MemoryDisk()
  const storage = maybeBootstrap(new MemoryRaftStorage(disk), {
    nodeId,
    self: `${nodeId}/d`,
    quorum: {
      voters: new Map([1, 2, 3].map((id) => [id, address])),
      bootstrapServers: [],
      electionTimeoutMs: 600,
      listen: address,
      advertised: address,
      peerAddresses: new Map(),
      ...settings,
    },
    openStorage: async () => new MemoryRaftStorage(disk),
    handshake: async (id) => ({ nodeId: id, directoryId: 'd', isEmpty: true }) as PeerHandshake,
    findCluster: async () => clock.monotonic() >= contactMs,
    onBootstrap() {},
    clock,
    logger,
  })
  return votersOf((await clock.drive(storage)).stored)
}

it('only the voter with the lowest id bootstraps the cluster', async () => {
  expect(await votersAfterStart(1)).toEqual(['1/d', '2/d', '3/d'])
  expect(await votersAfterStart(2)).toEqual([])
})

it('empty voters leave the controller of a recovered quorum time to contact them', async () => {
  expect(await votersAfterStart(1, 2 * contactIntervalMs)).toEqual([])
  expect(info).toHaveBeenLastCalledWith('quorum-joining', {
    message: expect.stringContaining('lost their disks'),
  })
})

it('voters that expect no survivor bootstrap at once, unless a peer has shown a log', async () => {
  const settings = { awaitsSurvivors: false }
  expect(await votersAfterStart(1, 1, settings)).toEqual(['1/d', '2/d', '3/d'])
  expect(await votersAfterStart(1, 0, settings)).toEqual([])
})

it('a node with only bootstrap servers logs how to form a new cluster', async () => {
  const storage = new MemoryRaftStorage(new MemoryDisk())
  const quorum = { voters: new Map(), bootstrapServers: [address] }
  expect(await maybeBootstrap(storage, { self: '1/d', quorum, logger } as never)).toBe(storage)
  expect(info).toHaveBeenLastCalledWith('quorum-joining', {
    message: expect.stringContaining('set controller.quorum.voters'),
  })
})

it('a node that has replicated only entries before the voter set does not bootstrap', async () => {
  const storage = new MemoryRaftStorage(new MemoryDisk())
  const entries = [{ index: 1n, term: 1n, kind: 'noop' }] as const
  const partial = Object.create(storage, { stored: { value: { ...storage.stored, entries } } })
  const quorum = { voters: new Map(), bootstrapServers: [] }
  expect(await maybeBootstrap(partial, { self: '2/d', quorum } as never)).toBe(partial)
})
