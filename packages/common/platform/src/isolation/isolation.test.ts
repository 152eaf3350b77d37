import type { Clock } from '@naru/base'
import { describe, expect, it, vi } from 'vitest'
import { systemClock } from '../index.ts'
import { Pacer, ResourceLimitError, Sandbox, SandboxUnavailableError } from './index.ts'

const moduleUrl = `data:text/javascript,export const tasks = {
  pid: () => process.pid,
  fail() { throw new SyntaxError('invalid') },
  exit: () => process.exit(3),
  spin() { for (;;); },
  grow() { for (const all = []; ; ) all.push(Array(1e6).fill(0)) },
}`

function manualClock() {
  const setTimer = vi.fn<Clock['setTimer']>(() => ({ cancel() {} }))
  const monotonic = vi.fn(() => 0)
  return { ...systemClock, setTimer, monotonic, fire: () => setTimer.mock.lastCall![1]() }
}

describe('Sandbox', { timeout: 60_000 }, () => {
  const open = (clock = manualClock()) =>
    new Sandbox<Record<string, (input: null) => number>>({ moduleUrl, clock, maxHeapMiB: 32 })

  it('fails only the task that throws, exhausts the heap or loses its process', async () => {
    using sandbox = open()
    const names = ['fail', 'grow', 'exit', 'pid']
    expect(await Promise.allSettled(names.map((name) => sandbox.run(name, null)))).toMatchObject([
      { reason: { name: 'SyntaxError', message: 'invalid' } },
      { reason: expect.any(ResourceLimitError) },
      { reason: expect.any(SandboxUnavailableError) },
      { value: expect.any(Number) },
    ])
  })

  it('ends its process when it is idle or a task times out', async () => {
    const clock = manualClock()
    using sandbox = open(clock)
    const pid = await sandbox.run('pid', null)
    clock.fire()
    await vi.waitFor(() => expect(() => process.kill(pid, 0)).toThrow('ESRCH'), 30_000)
    const spinning = sandbox.run('spin', null)
    setImmediate(clock.fire)
    await expect(spinning).rejects.toThrow('took more than')
  })

  it('bounds its queue, and skips expired tasks', async () => {
    using sandbox = open()
    const runs = Array.from({ length: 17 }, () =>
      sandbox.run('spin', null, AbortSignal.abort()).catch(String),
    )
    expect((await Promise.all(runs)).slice(-2)).toEqual([
      expect.stringContaining('expired'),
      expect.stringContaining('already queued'),
    ])
  })
})

it('Pacer pauses after a slow task', async () => {
  const clock = manualClock()
  const pacer = new Pacer(clock)
  const next = vi.fn()
  const done = Promise.all([pacer.run(() => clock.monotonic.mockReturnValue(100)), pacer.run(next)])
  await new Promise(setImmediate)
  expect(next).not.toHaveBeenCalled()
  expect(clock.setTimer.mock.lastCall?.[0]).toBe(50)
  clock.fire()
  await done
})
