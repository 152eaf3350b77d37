import { cp, mkdtempDisposable, readdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { resolveConfig } from './config.ts'
import { StateDirectory } from './state-directory.ts'

const key = Buffer.from('k')
const isValid = () => true

async function opener() {
  const { path: stateDir, remove } = await mkdtempDisposable(join(tmpdir(), 'naru-streams-'))
  onTestFinished(remove)
  return () => StateDirectory.open(resolveConfig({ applicationId: 'app', bootstrap: '', stateDir }))
}

async function fill(directory: StateDirectory, ...names: string[]): Promise<void> {
  for (const name of names) {
    const bytes = await directory.acquire(name, 'origin', isValid)
    await bytes.write([{ key, value: Buffer.from(name) }])
  }
}

it('gives concurrent instances their own state, and a restarted one its former state', async () => {
  const open = await opener()
  const first = await open()
  await using second = await open()
  await fill(first, 'a')
  await first[Symbol.asyncDispose]()
  await using restarted = await open()
  expect(second.processId).not.toBe(first.processId)
  expect(restarted.processId).toBe(first.processId)
  expect(String(restarted.peek('a', 'origin')?.get(key))).toBe('a')
})

it('empties only the keyspaces that are invalid, of another origin or long unused', async () => {
  await using directory = await (await opener())()
  await fill(directory, 'invalid', 'recreated', 'kept', 'unused')
  directory.release('unused')
  await directory.deleteUnused(3_600_000)
  expect(directory.peek('unused', 'origin')).toBeDefined()
  await directory.deleteUnused(0)
  const stores = [
    await directory.acquire('invalid', 'origin', () => false),
    await directory.acquire('recreated', 'other', isValid),
    await directory.acquire('kept', 'origin', isValid),
    await directory.acquire('unused', 'origin', isValid),
  ]
  expect(stores.map((bytes) => bytes.get(key)?.toString())).toEqual([
    undefined,
    undefined,
    'kept',
    undefined,
  ])
})

it('gives each application its own directory in stateDir, also where case is folded', async () => {
  await using parent = await mkdtempDisposable(join(tmpdir(), 'naru-streams-'))
  const stateDir = join(parent.path, 'state')
  const ids = ['orders', 'ORDERS', 'orders/0', '..']
  for (const applicationId of ids) {
    await using directory = await StateDirectory.open(
      resolveConfig({ applicationId, bootstrap: '', stateDir }),
    )
    await fill(directory, 'a')
  }
  expect(new Set((await readdir(stateDir)).map((name) => name.toLowerCase())).size).toBe(ids.length)
})

it('gives a copy of a directory the same state but another process ID', async () => {
  await using parent = await mkdtempDisposable(join(tmpdir(), 'naru-streams-'))
  const open = (name: string) =>
    StateDirectory.open(
      resolveConfig({ applicationId: 'app', bootstrap: '', stateDir: join(parent.path, name) }),
    )
  const original = await open('original')
  await fill(original, 'a')
  await original[Symbol.asyncDispose]()
  await cp(join(parent.path, 'original'), join(parent.path, 'copy'), { recursive: true })
  await using copy = await open('copy')
  expect(copy.processId).not.toBe(original.processId)
  expect(String(copy.peek('a', 'origin')?.get(key))).toBe('a')
})
