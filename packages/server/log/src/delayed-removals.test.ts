import type { Clock, File, FileSystem } from '@naru/base'
import { expect, it } from 'vitest'
import { DelayedRemovals } from './delayed-removals.ts'

const mib = 1 << 20

/** Uses a fake file system and timers that fire immediately; both record their calls in order. */
function setup(files: Readonly<Record<string, number>>, onTruncate = () => {}) {
  const calls: string[] = []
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
        calls.push(`${name(path)} to ${sizeBytes / mib}`)
        onTruncate()
      },
      close: async () => void calls.push(`close ${name(path)}`),
    }),
    remove: async (path: string) => void calls.push(`remove ${name(path)}`),
    syncDirectory: async (path: string) => void calls.push(`sync ${name(path)}`),
    removeDirectoryIfEmpty: async (path: string) => void calls.push(`rmdir ${name(path)}`),
  } as unknown as FileSystem
  const clock = {
    setTimer: (ms: number, callback: () => void) => {
      calls.push(`after ${ms} ms`)
      setImmediate(callback)
      return { cancel() {} }
    },
  } as unknown as Clock
  const removals = new DelayedRemovals({
    fileSystem,
    clock,
    checkpoint: async () => void calls.push('checkpoint'),
    onError: (error) => calls.push(String(error)),
  })
  return { removals, calls }
}

it('truncates a large file in small steps to avoid stalling concurrent fsyncs', async () => {
  const { removals, calls } = setup({ 'a.deleted': 5 * mib })
  removals.add(60_000, '/a.deleted')
  await expect.poll(() => calls.at(-1)).toBe('remove a.deleted')
  expect(calls).toEqual([
    ...['after 60000 ms', 'a.deleted to 3', 'after 4 ms', 'a.deleted to 1', 'after 4 ms'],
    ...['close a.deleted', 'remove a.deleted'],
  ])
})

it('deletes the files of a log one by one after checkpointing its removal', async () => {
  const identity = 'x-delete/partition.metadata'
  const segment = 'x-delete/00000000000000000000.log'
  const { removals, calls } = setup({ [identity]: 100, [segment]: 3 * mib })
  removals.add(0, '/x-delete')
  await expect.poll(() => calls.at(-1)).toBe('rmdir x-delete')
  expect(calls).toEqual([
    ...['after 0 ms', 'checkpoint', `${segment} to 1`, 'after 4 ms', `close ${segment}`],
    ...[`remove ${segment}`, 'sync x-delete', `remove ${identity}`, 'rmdir x-delete'],
  ])
})

it('leaves remaining files for the next startup when cancelled', async () => {
  const { removals, calls } = setup({ 'a.deleted': 5 * mib }, () => removals.cancel())
  removals.add(0, '/a.deleted')
  await expect.poll(() => calls.at(-1)).toBe('close a.deleted')
  expect(calls).not.toContain('remove a.deleted')
})
