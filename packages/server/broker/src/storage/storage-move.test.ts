import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk } from '@naru/fakes'
import { beforeEach, expect, it, vi } from 'vitest'
import { StorageMove } from './storage-move.ts'

const warn = vi.fn()
let clock: SimulatedClock
let fileSystem: SimulatedDisk

beforeEach(() => {
  warn.mockClear()
  clock = new SimulatedClock()
  fileSystem = new SimulatedDisk(clock, new SeededRandom(1))
  fileSystem.install('/log/file', '')
})

function start(stamp: bigint, { isCopy = true, isDeclared = true } = {}): Promise<StorageMove> {
  const options = { fileSystem, logger: { ...silentLogger, warn }, directory: '/log', isDeclared }
  return clock.drive(StorageMove.open(options, { stamp, isCopy }))
}

const stop = (move: StorageMove, stamp: bigint) => clock.drive(move.onCleanStop(stamp))

it('a flag that precedes the move is used only by the move', async () => {
  await stop(await start(0n, { isCopy: false }), 1n)
  await stop(await start(1n, { isCopy: false }), 2n)
  expect((await start(2n)).verdict).toBe('moved')
  // The first startup after the move has crashed before it could raise the stamp.
  expect((await start(2n)).verdict).toBe('moved')
})

it('a copy of a node that has run since its last clean stop is not moved', async () => {
  await stop(await start(0n, { isCopy: false, isDeclared: false }), 1n)
  expect((await start(2n)).verdict).toBe('unclean')
  const reason = expect.stringContaining('had not stopped cleanly')
  expect(warn.mock.calls).toEqual([['storage-move-ignored', { reason }]])
})

it('corrupt files do not pass for a clean stop', async () => {
  fileSystem.install('/log/naru-last-stop', '1 x')
  expect((await start(1n)).verdict).toBe('unclean')
  expect((await start(0n)).verdict).toBe('unclean')
})

it('the flag admits a second move only after a startup without it', async () => {
  await stop(await start(0n, { isCopy: false }), 1n)
  await start(1n)
  await stop(await start(2n, { isCopy: false }), 3n)
  const refused = await start(3n)
  expect(refused.verdict).toBe('leftover')
  expect(refused.explainWait([1])).toContain('start once without it')
  expect((await start(3n, { isDeclared: false })).verdict).toBe('undeclared')
  expect((await start(3n)).verdict).toBe('moved')
})

it('a wait names the voters and the flag, and is logged once', async () => {
  await stop(await start(0n, { isCopy: false, isDeclared: false }), 1n)
  const move = await start(1n, { isDeclared: false })
  expect(move.explainWait([1, 3])).toMatch(/voters: 1, 3\. .* naru.storage.moved=true/)
  expect(move.explainWait([1])).toContain('voters: 1.')
  expect(warn).toHaveBeenCalledOnce()
})
