import type { Clock, File, FileSystem } from '@naru/base'
import { expect, it } from 'vitest'
import { DelayedRemovals } from './delayed-removals.ts'

const mib = 1 << 20

/** A disk with one file or log, and a clock whose time is always over: what is done to them, in order. */
function start(files: Readonly<Record<string, number>>, onTruncate = () => {}) {
  const done: string[] = []
  const name = (path: string) => path.slice(1)
  const fileSystem = {
    lstat: async (path: string) => ({
      kind: path.endsWith('-delete') ? 'directory' : 'file',
      sizeBytes: files[name(path)] ?? 0,
      linkCount: 1,
    }),
    list: async () => Object.keys(files).map((path) => path.split('/').at(-1)),
    open: async (path: string): Promise<Pick<File, 'truncate' | 'close'>> => ({
      truncate: async (sizeBytes) => {
        done.push(`${name(path)} to ${sizeBytes / mib}`)
        onTruncate()
      },
      close: async () => void done.push(`close ${name(path)}`),
    }),
    remove: async (path: string) => void done.push(`remove ${name(path)}`),
    removeDirectoryIfEmpty: async (path: string) => void done.push(`rmdir ${name(path)}`),
  } as unknown as FileSystem
  const clock = {
    setTimer: (ms: number, callback: () => void) => {
      done.push(`after ${ms} ms`)
      setImmediate(callback)
      return { cancel() {} }
    },
  } as unknown as Clock
  const removals = new DelayedRemovals({
    fileSystem,
    clock,
    forget: async () => void done.push('forget'),
    onError: (error) => done.push(String(error)),
  })
  return { removals, done }
}

it('lets a large file go in small steps: what is to be durable meanwhile waits for the disk', async () => {
  const { removals, done } = start({ 'a.deleted': 5 * mib })
  removals.add(60_000, '/a.deleted')
  await expect.poll(() => done.at(-1)).toBe('remove a.deleted')
  expect(done).toEqual([
    ...['after 60000 ms', 'a.deleted to 3', 'after 4 ms', 'a.deleted to 1', 'after 4 ms'],
    ...['close a.deleted', 'remove a.deleted'],
  ])
})

it('lets the files of a log go one by one, after it is durable that the log is gone', async () => {
  const identity = 'x-delete/partition.metadata'
  const segment = 'x-delete/00000000000000000000.log'
  const { removals, done } = start({ [identity]: 100, [segment]: 3 * mib })
  removals.add(0, '/x-delete')
  await expect.poll(() => done.at(-1)).toBe('rmdir x-delete')
  expect(done).toEqual([
    ...['after 0 ms', 'forget', `${segment} to 1`, 'after 4 ms', `close ${segment}`],
    ...[`remove ${segment}`, `remove ${identity}`, 'rmdir x-delete'],
  ])
})

it('leaves the rest to the next start when it is cancelled', async () => {
  const { removals, done } = start({ 'a.deleted': 5 * mib }, () => removals.cancel())
  removals.add(0, '/a.deleted')
  await expect.poll(() => done.at(-1)).toBe('close a.deleted')
  expect(done).not.toContain('remove a.deleted')
})
