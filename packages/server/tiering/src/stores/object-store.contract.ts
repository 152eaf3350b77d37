/** The tests that every `ObjectStore` passes. */
import { randomBytes } from 'node:crypto'
import { maxKeysPerRequest, type ObjectStore } from '@naru/base'
import { expect, it } from 'vitest'
import { listObjects } from '../list-objects.ts'

export interface StoreUnderTest {
  /** Returns a client of its own, as another process would have. */
  connect(): Promise<ObjectStore>
  /** Advances time until `work` settles. Default: real time. */
  drive?(work: Promise<void>): Promise<void>
}

const conflict = { name: 'ObjectStoreError', code: 'CONFLICT' }
const bytesOf = (text: string) => Buffer.from(text)

export async function keysOf(store: ObjectStore, prefix: string): Promise<string[]> {
  return (await Array.fromAsync(listObjects(store, prefix))).flat().map(({ key }) => key)
}

/** Resolves with false on a conflict. */
function succeeds(write: Promise<unknown>): Promise<boolean> {
  return write.then(
    () => true,
    (error: unknown) => {
      expect(error).toMatchObject(conflict)
      return false
    },
  )
}

/** `create` returns an empty store. */
export function objectStoreContract(create: () => StoreUnderTest): void {
  type Body = (store: ObjectStore, connect: StoreUnderTest['connect']) => Promise<void>
  const test = (title: string, body: Body) =>
    it(title, { timeout: 300_000 }, async () => {
      const { connect, drive = (work) => work } = create()
      await drive(body(await connect(), connect))
    })

  test('reports what does not exist as absent', async (store) => {
    expect(await store.list('')).toEqual({ objects: [], isTruncated: false })
    await store.put('a/b', [bytesOf('x')])
    for (const key of ['b', 'a/c', 'a/b/c']) {
      expect(await store.get(key), key).toBeUndefined()
      expect(await store.getRange(key, { position: 0, length: 1 }), key).toBeUndefined()
    }
    await store.delete([])
    await store.delete(['b', 'a/c'])
    expect(await keysOf(store, '')).toEqual(['a/b'])
  })

  test('stores the concatenation of the parts, and reads any range of it', async (store) => {
    const parts = [randomBytes(3 << 20), bytesOf(''), bytesOf('small'), randomBytes(70_000)]
    const whole = Buffer.concat(parts)
    await store.put('logs/x=1/0.segment', parts)
    expect((await store.get('logs/x=1/0.segment'))?.bytes.equals(whole)).toBe(true)
    const end = whole.length
    const ranges = [0, 1, 3 << 20, end - 1, end, end + 9].flatMap((position) =>
      [1, 10, 2 << 20].map((length) => ({ position, length })),
    )
    for (const { position, length } of ranges) {
      const bytes = await store.getRange('logs/x=1/0.segment', { position, length })
      const expected = whole.subarray(position, position + length)
      expect(bytes?.equals(expected), `${length} bytes at ${position}`).toBe(true)
    }
  })

  test('overwrites an object, even with nothing', async (store) => {
    await store.put('a', [bytesOf('first')])
    await store.put('a', [])
    expect((await store.get('a'))?.bytes).toEqual(bytesOf(''))
  })

  test('replaces an object only at its current version', async (store) => {
    const bytes = randomBytes(100_000)
    const first = await store.replace('m', bytes, undefined)
    expect(bytes).toHaveLength(100_000)
    expect((await store.get('m'))?.version).toBe(first)
    await expect(store.replace('m', bytesOf('2'), undefined)).rejects.toMatchObject(conflict)
    const second = await store.replace('m', bytesOf('2'), first)
    await expect(store.replace('m', bytesOf('3'), first)).rejects.toMatchObject(conflict)
    expect(await store.get('m')).toEqual({ bytes: bytesOf('2'), version: second })
    await store.delete(['m'])
    await expect(store.replace('m', bytesOf('4'), second)).rejects.toMatchObject(conflict)
    expect(await store.get('m')).toBeUndefined()
  })

  test('loses no update among concurrent conditional writers', async (store, connect) => {
    const clients = [store, await connect(), await connect()]
    const rounds = 10
    const append = async (client: ObjectStore, entry: string) => {
      for (;;) {
        const stored = await client.get('shared/list')
        const text = `${stored?.bytes ?? ''}${entry} `
        // A conflict may follow the retry of a successful write.
        if (stored?.bytes.includes(`${entry} `)) return
        if (await succeeds(client.replace('shared/list', bytesOf(text), stored?.version))) return
      }
    }
    const entriesOf = (index: number) => Array.from({ length: rounds }, (_, n) => `${index}:${n}`)
    await Promise.all(
      clients.map(async (client, index) => {
        for (const entry of entriesOf(index)) await append(client, entry)
      }),
    )
    const entries = `${(await store.get('shared/list'))?.bytes}`.trim().split(' ')
    expect(entries.sort()).toEqual(clients.flatMap((_, index) => entriesOf(index)))
  })

  test('lists by prefix, in ascending order, after a key', async (store) => {
    const keys = ['ab', 'logs/a/0/1', 'logs/a/0/m', 'logs/a/1/1', 'logs/a/10/1', 'logs/ab/0/1', 'm']
    for (const key of keys.toReversed()) await store.put(key, [bytesOf(key)])
    for (const prefix of ['', 'logs/', 'logs/a/', 'logs/a/1/', 'none/']) {
      const matching = keys.filter((key) => key.startsWith(prefix))
      const absent = matching.flatMap((key) => [`${key}x`, key.replace(/(?<=^logs\/\w+\/).*/, '~')])
      for (const after of [
        undefined,
        ...matching,
        ...absent.filter((key) => key.startsWith(prefix)),
      ]) {
        const objects = matching
          .filter((key) => key > (after ?? ''))
          .map((key) => ({ key, sizeBytes: key.length }))
        const listing = await store.list(prefix, after)
        expect(listing, `${prefix} after ${after}`).toEqual({ objects, isTruncated: false })
      }
    }
  })

  test('lists and deletes more objects than fit into one request', async (store) => {
    const keys = Array.from({ length: maxKeysPerRequest + 1 }, (_, n) => `p/${n % 2}/${n}`).sort()
    for (let start = 0; start < keys.length; start += 20)
      await Promise.all(keys.slice(start, start + 20).map((key) => store.put(key, [])))
    expect((await store.list('p/')).isTruncated).toBe(true)
    expect(await keysOf(store, 'p/')).toEqual(keys)
    await store.delete(keys.slice(0, maxKeysPerRequest))
    expect(await keysOf(store, '')).toEqual(keys.slice(maxKeysPerRequest))
  })
}
