/** Damages the real files of a state directory, and compares what it then holds with a model. */
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger, sleep } from '@naru/base'
import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { Level } from 'level'
import { expect, it, onTestFinished, vi } from 'vitest'
import { StateStoreError } from '../errors.ts'
import type { ByteStore } from '../state/byte-store.ts'
import { crash, damageFile, type Files, readFiles } from '../testing/file-damage.ts'
import { resolveConfig } from './config.ts'
import { GuardedLevel } from './level/guarded-level.ts'
import { StateDirectory } from './state-directory.ts'

const seeds = Array.from({ length: 25 }, (_, seed) => seed)
const keys = Array.from({ length: 300 }, (_, index) => `key-${index}`)
const positionKey = 'position'
const everything = { gte: Buffer.of(0), lt: Buffer.of(255) }

type Model = ReadonlyMap<string, string>

/** A directory with one store, and the states that its batches have led to. */
class Subject {
  readonly random: SeededRandom
  readonly clock = new SimulatedClock()
  readonly warn = vi.fn()
  readonly models: Model[] = [new Map()]
  readonly stateDir = fs.mkdtempSync(join(tmpdir(), 'naru-streams-'))
  readonly path = join(this.stateDir, 'app', '0')
  /** Earlier contents of the files. */
  readonly #versions: Files[] = []
  directory!: StateDirectory
  store!: ByteStore

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    onTestFinished(() => fs.rmSync(this.stateDir, { recursive: true }))
  }

  async open(): Promise<void> {
    const { stateDir, clock, warn } = this
    const options = { applicationId: 'app', bootstrap: '', stateDir, clock }
    this.directory = await StateDirectory.open(
      resolveConfig({ ...options, logger: { ...silentLogger, warn } }),
    )
    await this.acquire()
  }

  async acquire(): Promise<void> {
    this.store = await this.directory.acquire('store', 'origin', () => true)
  }

  close(): Promise<void> {
    return this.directory[Symbol.asyncDispose]()
  }

  crash(): Promise<void> {
    return crash(this.path, () => this.close())
  }

  /** Each reopening turns the log into a table. Three are too few for a compaction. */
  async fill(): Promise<void> {
    for (let run = this.random.pick([2, 3, 4]); run > 0; run--) {
      await this.open()
      for (let batch = 0; batch < 3; batch++) await this.#write()
      if (run === 1) return
      this.#versions.push(this.files())
      await this.close()
    }
  }

  files(pattern?: RegExp): Files {
    return readFiles(this.path, pattern)
  }

  damage(): string {
    return damageFile(this.path, this.random, { versions: this.#versions })
  }

  /** Reads by key, because a damaged filter hides a key only from that, and also scans. */
  async read(): Promise<Model> {
    const scanned = await Array.fromAsync(this.store.keys(everything), String)
    const model = new Map<string, string>()
    for (const key of new Set([...keys, positionKey, ...scanned])) {
      const value = this.store.get(Buffer.from(key))
      if (value !== undefined) model.set(key, scanned.includes(key) ? String(value) : 'not scanned')
    }
    return model
  }

  async #write(): Promise<void> {
    const { random, models } = this
    const model = new Map(models.at(-1)).set(positionKey, String(models.length))
    const changed = keys.filter(() => random.chance(0.3))
    for (const key of changed) {
      if (random.chance(0.2)) model.delete(key)
      else
        model.set(
          key,
          random
            .bytes(8)
            .toString('hex')
            .repeat(random.pick([1, 1, 1, 40])),
        )
    }
    models.push(model)
    await this.store.write(
      [...changed, positionKey].map((key) => ({
        key: Buffer.from(key),
        value: model.has(key) ? Buffer.from(model.get(key)!) : null,
      })),
    )
  }
}

it.each(seeds)('after a clean close, is whole or reports damage (seed %i)', async (seed) => {
  const subject = new Subject(seed)
  await subject.fill()
  await subject.close()
  const damage = subject.damage()
  await subject.open()
  const isDiscarded = subject.directory.pastDamage !== undefined
  expect(await subject.read(), damage).toEqual(subject.models.at(isDiscarded ? 0 : -1))
  expect(subject.warn).toHaveBeenCalledTimes(Number(isDiscarded))
  await subject.close()
})

it.each(seeds)('after a crash, holds the state of some checkpoint (seed %i)', async (seed) => {
  const subject = new Subject(~seed)
  await subject.fill()
  await subject.crash()
  const damage = subject.damage()
  await subject.open()
  const model = await subject.read()
  expect(model, damage).toEqual(subject.models[Number(model.get(positionKey) ?? 0)])
  expect(model.size === 0, damage).toBe(subject.directory.pastDamage !== undefined)
  await subject.close()
})

it.each(seeds.slice(0, 8))('keeps all but a torn batch after a crash (seed %i)', async (seed) => {
  const subject = new Subject(seed)
  await subject.fill()
  await subject.crash()
  const [name, bytes] = [...subject.files(/\.log$/)][0]!
  const torn = bytes.subarray(0, -1 - subject.random.below(500))
  // Some file systems extend a file before they write it.
  fs.writeFileSync(join(subject.path, name), Buffer.concat([torn, Buffer.alloc((seed % 2) * 4096)]))
  await subject.open()
  expect(await subject.read()).toEqual(subject.models.at(-2))
  expect(subject.warn).not.toHaveBeenCalled()
  await subject.close()
})

it.each(['an earlier run', 'a discarded database', 'the same run'])(
  'after a crash, notices the log of %s in place of the last one',
  async (origin) => {
    using opened = vi.spyOn(GuardedLevel, 'openUnlessLocked')
    const subject = new Subject(1)
    const write = () => subject.store.write([{ key: Buffer.from('a'), value: Buffer.from('b') }])
    /** A compaction begins with a new log. */
    const rotate = async () => {
      const { database } = await opened.mock.results.at(-1)!.value
      await database.compactRange(everything.gte, everything.lt)
      await write()
    }
    await subject.open()
    await write()
    const stale = [...subject.files(/\.log$/).values()][0]!
    if (origin === 'the same run') {
      await rotate()
      await rotate()
    } else {
      await subject.close()
      if (origin === 'a discarded database') fs.rmSync(join(subject.path, 'CURRENT'))
      await subject.open()
      await subject.directory.forgetDamage()
      await write()
    }
    await subject.crash()
    fs.writeFileSync(join(subject.path, [...subject.files(/\.log$/).keys()][0]!), stale)
    await subject.open()
    expect(subject.directory.pastDamage).toBeDefined()
    await subject.close()
  },
)

it.each(seeds)('while open, confirms no wrong read (seed %i)', async (seed) => {
  using opened = vi.spyOn(GuardedLevel, 'openUnlessLocked')
  const subject = new Subject(seed)
  await subject.fill()
  await subject.directory.verify()
  // A mapped table must not shrink, because reading it would be a SIGBUS.
  const kinds = ['flip', 'flip', 'zero', 'delete'] as const
  const damage = damageFile(subject.path, subject.random, { pattern: /\.ldb$/, kinds })
  // A compaction gives what it has read new checksums, and deletes the damaged table.
  const { database } = await opened.mock.results.at(-1)!.value
  if (subject.random.chance(0.5)) await database.compactRange(everything.gte, everything.lt)
  const model = await subject.read().catch((error) => expect(error).toBeInstanceOf(StateStoreError))
  if (await subject.directory.discardIfDamaged(undefined)) {
    await subject.acquire()
    expect(await subject.read(), damage).toEqual(new Map())
    expect(subject.warn).toHaveBeenCalledOnce()
  } else expect(model, damage).toEqual(subject.models.at(-1))
  await subject.close()
})

it('finds the damage that a compaction has hidden just before the process ended', async () => {
  using opened = vi.spyOn(GuardedLevel, 'openUnlessLocked')
  const subject = new Subject(1)
  await subject.fill()
  await subject.directory.verify()
  const [name, bytes] = [...subject.files(/\.ldb$/)][0]!
  // The last byte of the index's CRC, which LevelDB ignores.
  bytes[bytes.length - 49]! ^= 1
  fs.writeFileSync(join(subject.path, name), bytes, { flag: 'r+' })
  const { database } = await opened.mock.results.at(-1)!.value
  await database.compactRange(everything.gte, everything.lt)
  expect(fs.existsSync(join(subject.path, name))).toBe(false)
  await subject.close()
  await subject.open()
  expect(subject.directory.pastDamage).toMatch(/held: The block at byte \d+ has a wrong checksum/)
  await subject.close()
})

it('finds damage that leaves the status of a file as it was, once the state is read', async () => {
  const subject = new Subject(1)
  await subject.fill()
  await subject.close()
  await subject.open()
  const tables = [...subject.files(/\.ldb$/)]
  const backdate = () => {
    for (const [name] of tables) fs.utimesSync(join(subject.path, name), 1, 1)
  }
  backdate()
  await subject.directory.verify()
  const [name, bytes] = tables[0]!
  bytes[bytes.length - 49]! ^= 1
  fs.writeFileSync(join(subject.path, name), bytes, { flag: 'r+' })
  backdate()
  await subject.directory.verify()
  const scrub = async () => {
    for (const _ of tables) {
      await subject.clock.drive(sleep(subject.clock, 1000))
      subject.store.get(Buffer.from('absent'))
      await subject.directory.verify()
    }
  }
  await expect(scrub()).rejects.toThrow(name)
  await subject.close()
})

it('rejects a value with a wrong checksum, and reads a keyspace that has none', async () => {
  const subject = new Subject(1)
  const old = new Level<Buffer, string>(subject.path, { keyEncoding: 'buffer' })
  const keyspaces = [
    ['store', { id: 1, origin: 'origin', usedAt: 0 }],
    ['new', { id: 2, origin: 'origin checksums', usedAt: 0 }],
  ]
  await old.put(Buffer.of(0, 0, 0, 0), JSON.stringify({ keyspaces }))
  for (const id of [1, 2]) await old.put(Buffer.of(0, 0, 0, id, 7), 'value')
  await old.close()
  await subject.open()
  expect(String(subject.store.get(Buffer.of(7)))).toBe('value')
  expect(() => subject.directory.peek('new', 'origin')?.get(Buffer.of(7))).toThrow('wrong checksum')
  await expect(subject.directory.verify()).rejects.toThrow('wrong checksum')
  await subject.close()
})
