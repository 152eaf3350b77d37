import { RetriableError } from '@naru/connect-api'
import { SinkDriver } from '@naru/connect-api/testing'
import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { type Interceptor, MemoryStore } from './testing/memory-store.ts'

const range = (count: number) => Array.from({ length: count }, (_, index) => index)
const recordsOf = (ids: number[]) => ids.map((id) => ({ value: { schema: null, value: id } }))
const json = { 'format.class': 'json', 'flush.size': '2' }
const logDirectory = 'topics/_commits/test/test-0'

function idsIn(store: MemoryStore): number[] {
  const lines = Object.values(store.visible).join('').split('\n').slice(0, -1)
  return lines.map(Number).sort((a, b) => a - b)
}

/** Fails each operation of this name before it takes effect. */
function failing(failingName: string, isArmed = () => true): Interceptor {
  return async (name, operation) => {
    if (name === failingName && isArmed()) throw new RetriableError('injected')
    return operation()
  }
}

describe('the commit protocol', () => {
  const recordCount = 30
  const seeds = Number(process.env['NARU_STORAGE_SEEDS'] ?? 50)

  /**
   * Simulates tasks that all believe they own the partition, with wall clocks that jump at random.
   */
  async function simulate(seed: number): Promise<void> {
    const random = new SeededRandom(seed)
    const below = (limit: number) => random.uint32() % limit
    const store = new MemoryStore()
    const published = new Map<string, string>()
    const intercept: Interceptor = async (_, operation) => {
      for (let pause = below(12) === 0 ? below(3000) : below(5); pause > 0; pause--) await null
      if (below(40) === 0) throw new RetriableError('request lost')
      const result = operation()
      for (const [path, content] of Object.entries(store.visible)) {
        if ((published.get(path) ?? content) !== content) throw new Error(`${path} changed`)
        published.set(path, content)
      }
      if (below(40) === 0) throw new RetriableError('response lost')
      return result
    }
    const clock = Object.assign(new SimulatedClock(), { now: () => below(4) * 3_600_000 })
    const config = () => ({
      ...json,
      'flush.size': String(1 + below(6)),
      'partitioner.class': 'hourly',
      'rotate.schedule.interval.ms': '3600000',
    })
    const runTasks = async () => {
      for (let task = 0; task < 5; task++) {
        await using sink = new SinkDriver(store.connector(intercept), config(), { clock })
        try {
          for (const id of range(below(recordCount))) await sink.put(recordsOf([id]))
        } catch (error) {
          if (!(error instanceof RetriableError)) throw error
        }
      }
    }
    await Promise.all(range(3).map(runTasks))

    await using last = new SinkDriver(store.connector(), { ...json, 'flush.size': '1' })
    await last.put(recordsOf(range(recordCount)))
    expect(idsIn(store), `seed ${seed}`).toEqual(range(recordCount))
    const logFiles = [...store.files.keys()].filter((path) => path.startsWith(logDirectory))
    expect(logFiles.length, `seed ${seed}`).toBe(1)
  }

  it('writes each record once despite crashes, zombies and wall-clock partitioning', async () => {
    for (const seed of range(seeds)) await simulate(seed)
  })

  it('fences a task whose next entry was written and deleted by its successor', async () => {
    const store = new MemoryStore()
    await using zombie = new SinkDriver(store.connector(), { ...json, 'flush.size': '3' })
    await using successor = new SinkDriver(store.connector(), json)
    await zombie.put(recordsOf([0]))
    await successor.put(recordsOf(range(4)))
    await expect(zombie.put(recordsOf([1, 2]))).rejects.toThrow('Another task has committed')
    expect(idsIn(store)).toEqual(range(4))
  })

  it('does not publish the files of an entry that a zombie recreated', async () => {
    const store = new MemoryStore()
    await using zombie = new SinkDriver(store.connector(), { ...json, 'flush.size': '3' })
    await using successor = new SinkDriver(store.connector(), json)
    await zombie.put(recordsOf([0]))
    await successor.put(recordsOf([0]))
    // The successor's fence is not yet cleaned up when a third task lists the log.
    store.files.set(`${logDirectory}/000000000000001.commit`, Buffer.from('{"files":[]}'))
    const stalling: Interceptor = async (name, operation) => {
      if (name === 'read') {
        await successor.put(recordsOf([1, 2, 3]))
        await expect(zombie.put(recordsOf([1, 2]))).rejects.toThrow('Another task has committed')
      }
      return operation()
    }
    await using third = new SinkDriver(store.connector(stalling), json)
    await expect(third.put(recordsOf([0]))).rejects.toThrow('Another task has committed')
    expect(idsIn(store)).toEqual(range(4))
  })

  it('does not rewrite files that a consumer has moved away', async () => {
    const store = new MemoryStore()
    await using sink = new SinkDriver(store.connector(), json)
    await sink.put(recordsOf([0, 1]))
    await sink.stop()
    for (const path of Object.keys(store.visible)) store.files.delete(path)
    await sink.put(recordsOf([2, 3]))
    expect(idsIn(store)).toEqual([2, 3])
  })

  it('holds back the group offset until files are published', async () => {
    const store = new MemoryStore()
    let isDown = false
    await using sink = new SinkDriver(store.connector(failing('publish', () => isDown)), json)
    await sink.put(recordsOf([0, 1, 2]))
    isDown = true
    await expect(sink.put(recordsOf([3]))).rejects.toThrow('injected')
    expect(await sink.commit()).toMatchObject([{ offset: 2n }])
  })

  it('fails instead of skipping records whose committed upload has expired', async () => {
    const store = new MemoryStore()
    await using sink = new SinkDriver(store.connector(failing('publish')), json)
    await expect(sink.put(recordsOf([0, 1]))).rejects.toThrow('injected')
    store.files.delete(`${logDirectory}/1-0.tmp`)
    await using successor = new SinkDriver(store.connector(), json)
    await expect(successor.put(recordsOf([0, 1]))).rejects.toMatchObject({
      name: 'ConnectError',
      message: expect.stringContaining('its upload was deleted'),
      hint: expect.stringContaining(`Delete ${logDirectory}`),
    })
  })

  it('fails on a corrupt entry', async () => {
    const store = new MemoryStore()
    store.files.set(`${logDirectory}/000000000000007.commit`, Buffer.from('null'))
    await using sink = new SinkDriver(store.connector(), json)
    await expect(sink.put(recordsOf([0]))).rejects.toThrow('000000000000007.commit is corrupt')
  })
})
