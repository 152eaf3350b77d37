import { existsSync, mkdtempDisposableSync, readdirSync, rmSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type FileSystem, FileSystemError } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { nodeFileSystem, systemClock, systemRandom } from '@naru/platform'
import { describe, expect, it, onTestFinished } from 'vitest'
import { DirectoryStore, type DirectoryStoreOptions } from './directory-store.ts'
import { objectStoreContract } from './object-store.contract.ts'

function newDirectory(): string {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'naru-store-'))
  onTestFinished(() => directory.remove())
  return directory.path
}

/** Syncs are left out, so that the tests do not depend on the speed of the disk. */
const unsynced: FileSystem = {
  ...nodeFileSystem,
  syncDirectory: async () => {},
  open: async (path, mode) =>
    Object.assign(await nodeFileSystem.open(path, mode), { datasync: async () => {} }),
}

function open(root: string, options: Partial<DirectoryStoreOptions> = {}) {
  const platform = { fileSystem: unsynced, clock: systemClock, random: systemRandom }
  return new DirectoryStore({ ...platform, root, timeoutMs: 600_000, ...options })
}

/** A client that stops just before its first rename, as a paused or crashed process would. */
function openPaused(root: string, options: Partial<DirectoryStoreOptions> = {}) {
  const paused = Promise.withResolvers<void>()
  const resumed = Promise.withResolvers<void>()
  const rename: FileSystem['rename'] = async (from, to) => {
    paused.resolve()
    await resumed.promise
    return unsynced.rename(from, to)
  }
  const store = open(root, { ...options, fileSystem: { ...unsynced, rename } })
  return { store, paused: paused.promise, resume: resumed.resolve }
}

const bytesOf = (text: string) => Buffer.from(text)

describe('SimulatedObjectStore', () => {
  objectStoreContract(() => {
    const clock = new SimulatedClock()
    const store = new SimulatedObjectStore(clock, new SeededRandom(1))
    return { connect: async () => store.connect(), drive: (work) => clock.drive(work) }
  })
})

describe('DirectoryStore', () => {
  objectStoreContract(() => {
    const root = newDirectory()
    return { connect: async () => open(root) }
  })

  it.each(['replace', 'put', 'delete'] as const)(
    'a %s overtakes a writer that has stopped after its check',
    async (method) => {
      const root = newDirectory()
      const other = open(root)
      const version = await other.replace('a/m', bytesOf('old'), undefined)
      const { store, paused, resume } = openPaused(root)
      const stale = store.replace('a/m', bytesOf('stale'), version)
      await paused
      if (method === 'replace') await other.replace('a/m', bytesOf('new'), version)
      else if (method === 'put') await other.put('a/m', [bytesOf('new')])
      else await other.delete(['a/m'])
      resume()
      await expect(stale).rejects.toMatchObject({ code: 'CONFLICT' })
      expect((await other.get('a/m'))?.bytes).toEqual(
        method === 'delete' ? undefined : bytesOf('new'),
      )
    },
  )

  it('a stopped deletion does not slip between a check and its rename', async () => {
    const root = newDirectory()
    const version = await open(root).replace('m', bytesOf('old'), undefined)
    const [deleter, writer] = [openPaused(root), openPaused(root)]
    const deletion = deleter.store.delete(['m'])
    await deleter.paused
    const write = writer.store.replace('m', bytesOf('new'), version)
    await writer.paused
    deleter.resume()
    await deletion
    writer.resume()
    await expect(write).rejects.toMatchObject({ code: 'CONFLICT' })
    expect(await open(root).get('m')).toBeUndefined()
  })

  it('hides the files of a crashed writer, and removes them later', async () => {
    const root = newDirectory()
    const clock = new SimulatedClock()
    const { store, paused } = openPaused(root, { clock })
    const write = store.put('a/lost', [bytesOf('x')])
    await paused
    await expect(clock.drive(write)).rejects.toThrow('within 600000 ms')
    expect((await open(root).list('')).objects).toEqual([])
    await open(root).put('b/c', [])
    await open(root).delete(['b/c', 'a/lost'])
    expect(readdirSync(root, { recursive: true })).toEqual(['.staging'])
  })

  it('syncs a file before its rename, and each of its directories afterwards', async () => {
    const root = newDirectory()
    const calls: string[] = []
    const fileSystem: FileSystem = {
      ...nodeFileSystem,
      syncDirectory: async (path) => void calls.push(`sync ${path.slice(root.length)}/`),
      rename: (from, to) => nodeFileSystem.rename(from, to).then(() => void calls.push('rename')),
      open: async (path, mode) =>
        Object.assign(await nodeFileSystem.open(path, mode), {
          datasync: async () => void calls.push('datasync'),
        }),
    }
    await open(root, { fileSystem }).put('a/b/c', [bytesOf('x')])
    expect(calls).toEqual(['datasync', 'rename', 'sync /a/b/', 'sync /a/', 'sync /'])
  })

  it('refuses to read an object of more than 512 MiB into memory', async () => {
    const root = newDirectory()
    const store = open(root)
    await store.put('a', [])
    truncateSync(join(root, 'a'), (512 << 20) + 1)
    const isRead = store.get('a').then(() => true)
    await expect(isRead).rejects.toThrow('must have at most 536870912 bytes, got 536870913')
  })

  it('orders a directory by its slash', async () => {
    const store = open(newDirectory())
    const keys = ['a-b/x', 'a.b', 'a/x', 'a0']
    for (const key of keys) await store.put(key, [])
    expect((await store.list('')).objects.map(({ key }) => key)).toEqual(keys)
  })

  it('neither creates a missing directory nor takes it for an empty one', async () => {
    const parent = newDirectory()
    const store = open(join(parent, 'typo'))
    for (const call of [() => store.get('a'), () => store.list(''), () => store.put('a', [])]) {
      await expect(call()).rejects.toMatchObject({
        code: 'MISCONFIGURED',
        message: expect.stringMatching(
          /file:\/\/.*\/typo.*does not exist.*naru.remote.storage.url/,
        ),
      })
    }
    expect(readdirSync(parent)).toEqual([])
  })

  it.each([0, 1, 2])(
    'does not recreate a directory that vanishes during a write, step %i',
    async (step) => {
      const root = newDirectory()
      let remaining = step
      const makeDirectory: typeof unsynced.makeDirectory = (path, options) => {
        if (remaining-- === 0) rmSync(root, { recursive: true })
        return unsynced.makeDirectory(path, options)
      }
      const store = open(root, { fileSystem: { ...unsynced, makeDirectory } })
      await expect(store.put('a/b/c', [bytesOf('x')])).rejects.toThrow('ENOENT')
      expect(existsSync(root)).toBe(false)
    },
  )

  it.each(['../x', 'a/../../x', '/x', '', '.staging/x'])('rejects the key %j', async (key) => {
    await expect(open(newDirectory()).delete([key])).rejects.toThrow('must be a relative path')
  })

  it.each([
    ['ENOSPC', 'UNAVAILABLE'],
    ['EACCES', 'MISCONFIGURED'],
  ])('reports %s as %s, and leaves no file', async (errno, code) => {
    const root = newDirectory()
    const rename = () => Promise.reject(new FileSystemError(errno, 'rename', root))
    const store = open(root, { fileSystem: { ...unsynced, rename } })
    await expect(store.put('a', [bytesOf('x')])).rejects.toMatchObject({ code })
    expect(readdirSync(root, { recursive: true })).toEqual(['.staging'])
  })
})
