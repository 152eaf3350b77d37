/**
 * Randomized simulation of one log directory on a faulty disk. Invariants: no append is
 * acknowledged after an I/O error, data lost to corruption is reported, and corrupt data is never
 * served.
 */

import type { SeededRandom, SimulatedDisk, SimulatedFile } from '@naru/fakes'
import { type Log, segmentOf } from '@naru/log'
import { batchPositions, type LogEnvironment, type LossTolerance } from '@naru/log/testing'
import { batchHeaderBytes } from '@naru/records'
import { environmentOf, interrupt, runWorkload } from './log-simulation.ts'

const incarnations = 3

/** Throws if an invariant is violated. */
export async function simulateLogFaults(seed: number): Promise<void> {
  const env = environmentOf(seed)
  await env.open()
  for (let incarnation = 1; incarnation <= incarnations; incarnation++) {
    await runWorkload(env)
    await failOnce(env)
    interrupt(env, { isPowerLost: env.random.chance(0.5) })
    if (env.random.chance(0.3)) await startWithFault(env)
    env.mayFail = false
    await env.open()
    check(`after the I/O error in incarnation ${incarnation}`, await env.audit())
  }
  await runWorkload(env)
  await corruptAndRestart(env)
}

function check(context: string, violations: readonly string[]): void {
  if (violations.length > 0) throw new Error(`${context}: ${violations.join('; ')}`)
}

/** Injects one transient I/O error, which must take the directory offline. */
async function failOnce(env: LogEnvironment): Promise<void> {
  const { disk } = env
  env.mayFail = true
  armFault(env)
  await runWorkload(env, () => disk.failures.length > 0)
  if (disk.failures.length === 0) await env.idle()
  disk.fault = () => undefined
  if (disk.failures.length === 0) return
  if (env.offline === undefined)
    throw new Error(`Log directory stayed online after ${disk.failures}`)
  await runWorkload(env)
  await env.run(200)
}

/** A startup that hits an I/O error must not succeed. */
async function startWithFault(env: LogEnvironment): Promise<void> {
  armFault(env)
  env.beginStartup()
  await env.run(env.random.below(400))
  env.disk.fault = () => undefined
  interrupt(env, { isPowerLost: env.random.chance(0.5) })
}

const faultPathPatterns = ['', '.journal/journal-', '.log', 'naru-checkpoint', '.snapshot', '-0']

function armFault({ disk, random, directory }: LogEnvironment): void {
  const operation = random.pick(['write', 'write', 'sync', 'sync', 'rename', 'truncate', 'remove'])
  const part = random.pick(faultPathPatterns)
  const code = random.pick(['EIO', 'ENOSPC'])
  let remaining = random.below(20)
  const isStarting = directory.offline !== undefined
  disk.fault = (diskOperation, path) => {
    // Failed journal growth and ENOSPC during compaction leave the directory online.
    const isJournalPreallocation = /\.journal(\/.*\.new)?$/.test(path) && !isStarting
    const isExempt = isJournalPreallocation || (code === 'ENOSPC' && path.endsWith('.cleaned'))
    if (diskOperation !== operation || !path.includes(part) || isExempt || remaining < 0)
      return undefined
    return remaining-- === 0 ? code : undefined
  }
}

interface Corruption {
  readonly description: string
  /** The data loss that this corruption may cause in each log. */
  readonly tolerance: (name: string) => LossTolerance
}

/**
 * Stops the process once all acknowledged rounds have a witness, corrupts one file, and restarts.
 */
async function corruptAndRestart(env: LogEnvironment): Promise<void> {
  await env.settle()
  await env.waitForConfirmation()
  const corruption = env.random.chance(0.2) ? await truncateSegmentFile(env) : await flipBit(env)
  await env.open()
  check(corruption.description, await env.audit(corruption.tolerance))
  await expectStillReported(env, corruption.description)
}

/** Truncates a segment file below its recovery point while the journal holds later appends. */
async function truncateSegmentFile(env: LogEnvironment): Promise<Corruption> {
  const names = [...env.directory.logs.keys()].filter((name) => env.isJournaled(name))
  await env.idle()
  if (names.length === 0) return flipBit(env)
  const name = env.random.pick(names)
  const log = env.log(name)
  const { segmentBaseOffset, position } = log.writtenEnd
  const path = segmentOf(log, segmentBaseOffset).path
  for (let count = env.random.below(4); count > 0; count--) env.append(name)
  await env.waitForConfirmation()
  interrupt(env, { isPowerLost: env.random.chance(0.5) })
  if (position === 0) return { description: 'nothing to truncate', tolerance: () => 'nothing' }
  const end = env.random.below(position)
  env.disk.file(path)?.truncateDurably(end)
  // Recovery checks only the segment with the recovery point. Reads detect loss in earlier ones.
  const loss = log.activeSegment.path === path ? 'flagged loss' : 'reported loss'
  const tolerance = (logName: string) => (logName === name ? loss : 'nothing')
  return { description: `truncation of ${path} to ${end} bytes`, tolerance }
}

async function flipBit(env: LogEnvironment): Promise<Corruption> {
  const { random, disk } = env
  const { logs } = env.directory
  const isJournaled = new Set(
    [...env.directory.logs.keys()].filter((name) => env.isJournaled(name)),
  )
  const witness = random.pick(['idle', 'idle', 'checkpoint', 'close'])
  // Long enough, even on a slow disk, for a checkpoint to free journal space for the witness.
  if (witness === 'idle') await env.clock.drive(env.clock.sleep(500))
  else if (witness === 'checkpoint') await env.clock.drive(env.directory.checkpoint())
  else await env.close()
  interrupt(env, { isPowerLost: random.chance(0.5) })
  const isClosed = witness === 'close'
  const { path, position } = randomFilePosition(disk, random)
  const bit = random.below(8)
  if (path.endsWith('/naru-checkpoint') && bit % 2 === 0) {
    disk.lose(path)
    return { description: `loss of ${path} after ${witness}`, tolerance: () => 'flagged loss' }
  }
  disk.file(path)?.flipBit(position, bit)
  return {
    description: `bit ${bit} of byte ${position} of ${path} after ${witness}`,
    tolerance: (name) =>
      toleranceFor(path, logs.get(name) as Log, isClosed || isJournaled.has(name)),
  }
}

/** Corrupting a file may lose the data in it, provided that the loss is reported. */
function toleranceFor(path: string, log: Log, isDurable: boolean): LossTolerance {
  if (path.includes('/.journal/')) return isDurable ? 'reported loss' : 'nothing'
  if (!path.startsWith(`${log.path}/`)) return 'nothing'
  if (path.endsWith('/partition.metadata')) return 'any loss'
  return isDurable ? 'reported loss' : 'any loss'
}

/** The corruption flag must survive restarts until it is reported to the controller. */
async function expectStillReported(env: LogEnvironment, context: string): Promise<void> {
  const corruptLogs = [...env.directory.logs.values()].filter((log) => log.isCorrupt)
  if (env.random.chance(0.5)) await env.clock.drive(env.directory.checkpoint())
  if (env.random.chance(0.5)) await env.close()
  interrupt(env, { isPowerLost: env.random.chance(0.5) })
  await env.open()
  for (const { name } of corruptLogs) {
    if (!env.log(name).isCorrupt)
      throw new Error(`${context}: ${name} lost its corruption flag on restart`)
  }
}

/** Picks a random byte of a random file, biased toward headers and recent writes. */
function randomFilePosition(
  disk: SimulatedDisk,
  random: SeededRandom,
): { path: string; position: number } {
  const write = random.pick(disk.recentWrites)
  if (write !== undefined && random.chance(0.3)) {
    const part = random.pick([200, write.lengthBytes])
    return { path: write.path, position: write.position + random.below(part) }
  }
  const kind = random.pick([
    /\/journal-\d+$/,
    /\.log$/,
    /\.log$/,
    /\/naru-checkpoint$/,
    /\/partition\.metadata$/,
  ])
  const paths = disk.paths().filter((path) => kind.test(path) && disk.file(path)?.cached.length)
  if (paths.length === 0) return { path: '', position: 0 }
  const path = random.pick(paths)
  const content = (disk.file(path) as SimulatedFile).cached
  const isHeader = path.endsWith('.log') && random.chance(0.5)
  const position = isHeader
    ? random.pick(batchPositions(content)) + random.below(batchHeaderBytes)
    : random.below(content.length)
  return { path, position }
}
