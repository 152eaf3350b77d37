import { expect, it } from 'vitest'
import { ByteWindow } from './byte-window.ts'

/** Records which acquisitions have resolved. */
function track(window: ByteWindow) {
  const acquired: number[] = []
  const acquire = (bytes: number) => void window.acquire(bytes).then(() => acquired.push(bytes))
  return { acquired, acquire, nextTick: () => new Promise((resolve) => setImmediate(resolve)) }
}

it('grants bytes within its capacity, and an oversized request when it is empty', async () => {
  const window = new ByteWindow(10)
  const { acquired, acquire, nextTick } = track(window)
  for (const bytes of [6, 4, 50]) acquire(bytes)
  await nextTick()
  expect(acquired).toEqual([6, 4])
  window.release(6)
  await nextTick()
  expect(acquired).toEqual([6, 4])
  window.release(4)
  await nextTick()
  expect(acquired).toEqual([6, 4, 50])
  acquire(1)
  await nextTick()
  expect(acquired).toHaveLength(3)
  const drained = window.whenDrained()
  window.release(50)
  await nextTick()
  window.release(1)
  await drained
})

it('releases all waiters when the signal aborts', async () => {
  const abort = new AbortController()
  const window = new ByteWindow(1, abort.signal)
  await window.acquire(1)
  const waiting = [window.acquire(1), window.whenDrained()]
  abort.abort()
  await Promise.all([...waiting, window.acquire(5)])
})
