import type { File, FileSystem } from '@naru/base'
import { beforeEach, expect, it } from 'vitest'
import { OpenFiles } from './open-files.ts'

const limit = 10

let openPaths: Set<string>
let peakOpenCount: number
let files: OpenFiles

beforeEach(() => {
  openPaths = new Set()
  peakOpenCount = 0
  const open = async (path: string) => {
    openPaths.add(path)
    peakOpenCount = Math.max(peakOpenCount, openPaths.size)
    const close = async () => void openPaths.delete(path)
    return { close } as File
  }
  files = new OpenFiles({ open } as Pick<FileSystem, 'open'> as FileSystem, limit)
})

async function use(path: string): Promise<void> {
  const lease = await files.open(path, { create: true })
  lease.release()
}

it('stays within the descriptor limit under concurrent opens', async () => {
  for (let index = 0; index < limit; index++) await use(`/data/a-${index}/0.log`)
  await Promise.all(Array.from({ length: limit }, (_, index) => use(`/data/b-${index}/0.log`)))
  expect(peakOpenCount).toBeLessThanOrEqual(limit)
})

it('evicts only the files of the given directory', async () => {
  for (const path of ['/data/a-1/0.log', '/data/a-1/9.log', '/data/a-10/0.log']) await use(path)
  await files.evictDirectory('/data/a-1')
  expect([...openPaths]).toEqual(['/data/a-10/0.log'])
})

it('keeps frequently used files open', async () => {
  for (let index = 0; index < 5 * limit; index++) {
    await use('/data/busy-1/0.log')
    await use(`/data/a-${index}/0.log`)
    expect(openPaths).toContain('/data/busy-1/0.log')
  }
})

it('queues opens while every descriptor is pinned', async () => {
  const hold = async (path: string) => {
    const lease = await files.open(path, { create: true })
    await new Promise(setImmediate)
    expect(openPaths).toContain(path)
    lease.release()
  }
  await Promise.all(Array.from({ length: 200 }, (_, index) => hold(`/data/a-${index % 70}/0.log`)))
  expect(peakOpenCount).toBe(limit)
})

it('returns the descriptor of a failed open', async () => {
  const open = () => Promise.reject(new Error('ENOENT'))
  files = new OpenFiles({ open } as Pick<FileSystem, 'open'> as FileSystem, 1)
  await Promise.all(['/a/0', '/a/1'].map((path) => expect(use(path)).rejects.toThrow('ENOENT')))
})

it('creates a file that a reader is failing to open', async () => {
  const open = async (_: string, mode: string) => {
    if (mode !== 'write') throw new Error('ENOENT')
    return {} as File
  }
  files = new OpenFiles({ open } as Pick<FileSystem, 'open'> as FileSystem, limit)
  const results = await Promise.allSettled([files.open('/a/0', { create: false }), use('/a/0')])
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'fulfilled'])
})
