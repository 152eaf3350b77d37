/**
 * Randomized simulation of one log directory. Logs are concurrently created, appended to, read,
 * truncated, compacted and deleted, with crashes and power losses at any point, including during
 * recovery. Checks the invariants of docs/internals/JOURNAL.md.
 */
import { LogEnvironment } from '@naru/log/testing'

const incarnations = 5

/** Throws if an invariant is violated. */
export async function simulateLog(seed: number): Promise<void> {
  const env = environmentOf(seed)
  await env.open()
  for (let incarnation = 1; incarnation <= incarnations; incarnation++) {
    await runWorkload(env)
    await terminate(env)
    await env.open()
    const violations = await env.audit()
    if (violations.length > 0)
      throw new Error(`after incarnation ${incarnation}: ${violations.join('; ')}`)
  }
}

export function environmentOf(seed: number): LogEnvironment {
  const env = new LogEnvironment(seed, { foldsCase: seed % 3 === 0 })
  if (seed % 2 === 1) env.pauseBetweenLogs()
  return env
}

type Action = (env: LogEnvironment, name: string) => void | Promise<void>

/** The workload's actions and their relative weights. */
const actions: readonly (readonly [weight: number, action: Action])[] = [
  [60, (env, name) => env.append(name)],
  [3, (env, name) => env.append(name, { valueBytes: 8_000 })],
  [6, appendToAll],
  [5, (env, name) => env.read(name)],
  [4, (env, name) => env.advanceStartOffset(name)],
  [2, (env, name) => env.expireAll(name)],
  [3, (env, name) => env.changeFlushMode(name)],
  [3, (env, name) => env.truncate(name)],
  [6, (env, name) => env.compact(name)],
  [1, resetLog],
  [2, (env, name) => env.delete(name)],
  [3, (env) => env.checkpoint()],
  [1, (env) => env.idle()],
]
/** With nine logs, the entry table of a round spans more than one sector. */
const allNames = ['ab-0', 'AB-0', 'Ab-0', 'c-0', 'C-0', 'd-0', 'e-0', 'f-0', 'g-0']
const totalWeight = actions.reduce((sum, [weight]) => sum + weight, 0)

/** Runs random actions at a random pace, which may exceed the speed of the disk. */
export async function runWorkload(env: LogEnvironment, isDone = () => false): Promise<void> {
  const names = allNames.slice(0, env.random.pick([2, 3, 4, 5, 5, 9]))
  const pace = 1 + env.random.below(16)
  for (let count = 10 + env.random.below(60); count > 0 && !isDone(); count--) {
    const name = env.random.pick(names)
    if (!env.models.has(name)) env.create(name)
    else if (env.isLive(name)) await pickAction(env)(env, name)
    await env.run(env.random.below(pace))
  }
}

function pickAction(env: LogEnvironment): Action {
  let remaining = env.random.below(totalWeight)
  for (const [weight, action] of actions) {
    if (remaining < weight) return action
    remaining -= weight
  }
  return () => {}
}

/**
 * Resets beyond the end, like a follower behind its leader's log start offset, or at an earlier
 * offset.
 */
function resetLog(env: LogEnvironment, name: string): void {
  const end = Number(env.log(name).logEndOffset)
  env.reset(name, env.random.pick([end + env.random.below(50), env.random.below(end + 1)]))
}

/** Appends within one event-loop tick, which produces a round with many entries. */
function appendToAll(env: LogEnvironment): void {
  for (const name of env.models.keys()) {
    for (let i = env.random.below(4); i > 0; i--) if (env.isLive(name)) env.append(name)
  }
}

/** Disk operations after which a crash is most likely to expose a bug. */
const crashPoints: readonly (readonly [operation: string, path: RegExp])[] = [
  ['rename', /naru-checkpoint/],
  ['rename', /journal-\d+\.new$/],
  ['rename', /\.log$/],
  ['rename', /\.cleaned$/],
  ['rename', /\.swap$/],
  ['rename', /\.index/],
  ['rename', /\.snapshot/],
  ['rename', /-0(~\w+)?$/],
  ['rename', /partition\.metadata/],
  ['remove', /\.log$/],
  ['truncate', /\.log$/],
  ['sync', /\.log$/],
  ['write', /journal-\d+$/],
]

/**
 * Ends the process by clean shutdown, crash or power loss, then interrupts up to two recoveries.
 */
async function terminate(env: LogEnvironment): Promise<void> {
  const kind = env.random.pick(['close', 'closing', 'crash', 'crash', 'power', 'power'])
  if (kind === 'close' && env.random.chance(0.5)) await env.settle()
  if (kind === 'close') await env.close()
  if (kind === 'closing') env.beginClose()
  if (kind !== 'close') await runToCrashPoint(env, 60)
  interrupt(env, { isPowerLost: kind === 'power' || env.random.chance(0.3) })
  for (let interruptions = env.random.below(3); interruptions > 0; interruptions--) {
    env.beginStartup()
    await runToCrashPoint(env, 200)
    interrupt(env, { isPowerLost: env.random.chance(0.5) })
  }
}

/** Runs for a random number of steps, or until a random crash point. */
async function runToCrashPoint(env: LogEnvironment, maxSteps: number): Promise<void> {
  const steps = env.random.below(maxSteps)
  if (env.random.chance(0.6)) return env.run(steps)
  const [targetOperation, path] = env.random.pick(crashPoints)
  let isDone = false
  env.disk.onOperation = (operation, filePath) => {
    isDone ||= operation === targetOperation && path.test(filePath)
  }
  for (let i = 0; i < maxSteps && !isDone; i++) await env.run(1)
  env.disk.onOperation = () => {}
}

export function interrupt(env: LogEnvironment, { isPowerLost }: { isPowerLost: boolean }): void {
  if (isPowerLost) env.losePower()
  else env.crash()
}
