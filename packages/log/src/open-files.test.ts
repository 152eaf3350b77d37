import type { File, FileSystem } from '@naru/base'
import { beforeEach, expect, it } from 'vitest'
import { OpenFiles } from './open-files.ts'

const limit = 10

let openNow: Set<string>
let mostOpen: number
let files: OpenFiles

beforeEach(() => {
  openNow = new Set()
  mostOpen = 0
  const open = async (path: string) => {
    openNow.add(path)
    mostOpen = Math.max(mostOpen, openNow.size)
    const close = async () => void openNow.delete(path)
    return { close } as File
  }
  files = new OpenFiles({ open } as Pick<FileSystem, 'open'> as FileSystem, limit)
})

async function use(path: string): Promise<void> {
  const lease = await files.open(path, { create: true })
  lease.release()
}

it('has no more files open than it may, also when many are opened at once', async () => {
  for (let index = 0; index < limit; index++) await use(`/data/a-${index}/0.log`)
  await Promise.all(Array.from({ length: limit }, (_, index) => use(`/data/b-${index}/0.log`)))
  expect(mostOpen).toBeLessThanOrEqual(limit)
})

it('closes the files of a directory, and of no other', async () => {
  for (const path of ['/data/a-1/0.log', '/data/a-1/9.log', '/data/a-10/0.log']) await use(path)
  await files.forgetDirectory('/data/a-1')
  expect([...openNow]).toEqual(['/data/a-10/0.log'])
})

it('keeps open what is used again and again', async () => {
  for (let index = 0; index < 5 * limit; index++) {
    await use('/data/busy-1/0.log')
    await use(`/data/a-${index}/0.log`)
    expect(openNow).toContain('/data/busy-1/0.log')
  }
})

it('queues opens while every descriptor is pinned', async () => {
  const hold = async (path: string) => {
    const lease = await files.open(path, { create: true })
    await new Promise(setImmediate)
    expect(openNow).toContain(path)
    lease.release()
  }
  await Promise.all(Array.from({ length: 200 }, (_, index) => hold(`/data/a-${index % 70}/0.log`)))
  expect(mostOpen).toBe(limit)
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
