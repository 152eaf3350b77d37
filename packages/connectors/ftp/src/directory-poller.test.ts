import { basename, dirname } from 'node:path/posix'
import { crc32 } from 'node:zlib'
import { type ConnectRecord, defineSource, type RawConfig } from '@naru/connect-api'
import { type DriverOptions, SourceDriver } from '@naru/connect-api/testing'
import { stringifyJson } from '@naru/data'
import { describe, expect, it } from 'vitest'
import { DirectoryPoller } from './directory-poller.ts'
import { directoryKeys, validateDirectory } from './keys.ts'
import type { RemoteFiles } from './remote-files.ts'

/** Delivers files in chunks of three bytes, to split every record. */
class MemoryFiles implements RemoteFiles {
  readonly files = new Map<string, { content: Buffer; modifiedAt: number }>()
  onList = () => {}
  onChunk = () => {}
  #time = 0

  write(name: string, content: string | Buffer): void {
    this.files.set(`in/${name}`, { content: Buffer.from(content), modifiedAt: this.#time++ })
  }

  async list(directory: string, accepts: (name: string) => boolean) {
    this.onList()
    return [...this.files]
      .filter(([path]) => dirname(path) === directory && accepts(basename(path)))
      .map(([path, file]) => ({ name: basename(path), size: file.content.length, ...file }))
  }

  async stat(path: string) {
    const file = this.files.get(path)
    return file && { size: file.content.length, modifiedAt: file.modifiedAt }
  }

  async *read(path: string, position: number) {
    const content = () => this.files.get(path)!.content
    for (let at = position; at < content().length; at += 3) {
      yield content().subarray(at, at + 3)
      this.onChunk()
    }
  }

  async rename(from: string, to: string) {
    this.files.set(to, this.files.get(from)!).delete(from)
  }

  async delete(path: string) {
    this.files.delete(path)
  }

  [Symbol.dispose]() {}
}

function setUp(
  config: RawConfig = {},
  options: DriverOptions & { ignoresCommitRequests?: boolean; monotonic?: () => number } = {},
  remote = new MemoryFiles(),
) {
  const connector = defineSource({
    name: 'MemorySource',
    keys: directoryKeys,
    validate: validateDirectory,
    read(context) {
      const requestCommit = () => options.ignoresCommitRequests || context.requestCommit()
      const clock = { ...context.clock, ...(options.monotonic && { monotonic: options.monotonic }) }
      return new DirectoryPoller({ ...context, clock, requestCommit }, remote).run()
    },
  })
  const base = {
    topic: 't',
    'input.path': 'in',
    'poll.interval.ms': '1',
    'file.minimum.age.ms': '0',
  }
  const source = new SourceDriver(connector, { ...base, ...config }, options)
  const read = async (count: number) => (await source.read(count)).map(({ value }) => value.value)
  return { remote, source, read }
}

describe('formats', () => {
  const declare = (fieldSchemas: object) => JSON.stringify({ type: 'STRUCT', fieldSchemas })
  const logical = (name: string) => ({ name: `org.apache.kafka.connect.data.${name}` })
  const id = { type: 'INT64' }
  const declared = {
    'key.schema': declare({ id }),
    'value.schema': declare({
      id,
      price: { ...logical('Decimal'), parameters: { scale: '2' }, isOptional: true },
      at: { ...logical('Timestamp'), isOptional: true },
    }),
    'behavior.on.error': 'ignore',
  }

  it.each([
    [
      'a.csv',
      'x,,\n1,0.001,\n,,\n2,,2020-01-01 00:00:00.0001\n9007199254740993,12.50,2020-01-01 10:00:00',
    ],
    [
      'a.json',
      '{"id":1.5}\n{"id":1,"price":0.001}\n{}\n[]\n{"id":9007199254740993,"price":12.5,"at":"2020-01-01T11:00+01:00"}',
    ],
  ])(
    'gives the fields of %s their declared types exactly, or drops the record',
    async (name, content) => {
      const { remote, source } = setUp(declared)
      remote.write(name, content)
      const [{ key, value }] = (await source.read(1)) as [ConnectRecord]
      expect(key.value).toEqual({ id: 9007199254740993n })
      expect(stringifyJson(value.value)).toBe(
        '{"id":9007199254740993,"price":12.5,"at":"2020-01-01T10:00:00Z"}',
      )
      expect(source.dropped).toHaveLength(4)
      await source.stop()
    },
  )

  it('resumes a CSV file after every record', async () => {
    const { remote, source, read } = setUp({ 'csv.first.row.as.header': 'true' })
    remote.write('a.csv', '\ufeffid,text\r\n1,"a,""b""\r\nc"\r\n\r\n2,5" é\n3,')
    for (const row of [
      { id: '1', text: 'a,"b"\r\nc' },
      { id: '2', text: '5" é' },
      { id: '3', text: '' },
    ]) {
      expect(await read(1)).toEqual([row])
      await source.commit()
      await source.stop()
    }
  })

  it('chooses the format by extension, and reads the oldest file first', async () => {
    const { remote, read } = setUp()
    remote.write('c.jsonl', '{"id":9007199254740993}\n\n')
    remote.write('.partial', 'hidden')
    remote.write('b.tsv', 'x\ty\n')
    remote.write('a.log', 'one\ntwo')
    expect(await read(4)).toEqual([
      { id: 9007199254740993n },
      { column01: 'x', column02: 'y' },
      'one',
      'two',
    ])
  })

  it('reads a binary file as one record', async () => {
    const { remote, read } = setUp({ 'file.format': 'binary' })
    remote.write('a', Buffer.of(0xff, 10, 0, 10, 1))
    expect(await read(1)).toEqual([Buffer.of(0xff, 10, 0, 10, 1)])
  })

  it('fails at an invalid record without passing it', async () => {
    const { remote, source, read } = setUp()
    remote.write('a.json', '12\n{\n')
    await expect(read(2)).rejects.toThrow('The record at byte 3 of in/a.json is not valid JSON')
    await source.commit()
    expect(source.offset({ path: 'in/a.json' })).toMatchObject({ position: 3 })
  })
})

describe('changing files', () => {
  it('waits until a file is stable', async () => {
    const { remote, read } = setUp({ 'file.minimum.age.ms': '20' })
    let length = 0
    remote.onList = () => length < 40 && remote.write('a', `${'x'.repeat(++length)}\n`)
    expect(await read(1)).toEqual(['x'.repeat(40)])
  })

  it('reads a replaced file from its start', async () => {
    const { remote, read } = setUp()
    remote.write('a', 'one\n')
    await read(1)
    remote.write('a', 'two\n')
    expect(await read(1)).toEqual(['two'])
  })

  it('tails complete lines, and notices truncation and replacement', async () => {
    const { remote, read } = setUp({ 'file.tail': 'true' })
    const steps = [
      ['one\ntw', ['one']],
      ['one\ntwo\n', ['two']],
      ['three\nfour\n', ['three', 'four']],
      ['five\n', ['five']],
    ] as const
    for (const [content, lines] of steps) {
      remote.write('a', content)
      expect(await read(lines.length)).toEqual(lines)
    }
  })

  it.each([
    ['false', 'OTHER\n', ['OTHER']],
    ['true', 'OTHER\n', ['OTHER']],
    ['true', 'first\nmore\n', ['first', 'more']],
  ])(
    'with file.tail=%s, reads a file that becomes %j during its download',
    async (tail, content, lines) => {
      const { remote, read } = setUp({ 'file.tail': tail })
      remote.write('a', 'first\n')
      remote.onChunk = () => {
        remote.onChunk = () => {}
        remote.write('a', content)
      }
      expect(await read(lines.length)).toEqual(lines)
    },
  )

  it('tails no replacement that merely has the same last record', async () => {
    const { remote, read } = setUp({ 'file.tail': 'true' })
    remote.write('a', 'one\nend\n')
    await read(2)
    remote.write('a', 'two\nend\nmore\n')
    expect(await read(3)).toEqual(['two', 'end', 'more'])
  })

  it('continues an offset that has checked only its last record', async () => {
    const { remote, source, read } = setUp()
    remote.write('a', 'one\ntwo\nthree\n')
    const checks = { checkedBytes: 4, checksum: crc32('two\n'), header: null, skippedRecords: 0 }
    source.setOffset({ path: 'in/a' }, { position: 8, size: 14, modifiedAt: 0, ...checks })
    expect(await read(1)).toEqual(['three'])
  })

  it('divides the files among tasks', async () => {
    const remote = new MemoryFiles()
    for (const name of 'abcdefgh') remote.write(name, name)
    const readers = [0, 1].map((taskId) => setUp({}, { taskId, taskCount: 2 }, remote).read(4))
    expect((await Promise.all(readers)).flat().sort().join('')).toBe('abcdefgh')
  })
})

describe('a last record without a line break', () => {
  /** Each listing takes a second. */
  function setUpWithTime(config: RawConfig = {}) {
    let seconds = 0
    const monotonic = () => seconds * 1000
    const timed = setUp({ 'file.minimum.age.ms': '5000', ...config }, { monotonic })
    const events = new Map<number, () => void>()
    timed.remote.onList = () => events.get(++seconds)?.()
    return { ...timed, events, seconds: () => seconds }
  }

  it.each([
    ['a.txt', 'one\n10', '00\n', ['one', '1000']],
    ['a.json', '{}\n10', '00\n', [{}, 1000]],
    ['a.csv', 'a\n"b\n', 'c"\n', [{ column01: 'a' }, { column01: 'b\nc' }]],
  ])('waits for the rest of %s, and repeats no record', async (name, start, rest, expected) => {
    const { remote, source, read, events } = setUpWithTime({ 'cleanup.policy': 'delete' })
    remote.write(name, start)
    events.set(50, () => remote.write(name, start + rest))
    const first = await read(1)
    await source.commit()
    await source.stop()
    expect([...first, ...(await read(1))]).toEqual(expected)
  })

  it('starts over if the stalled upload is replaced by another', async () => {
    const { remote, read, events } = setUpWithTime()
    const filler = 'x'.repeat(2000)
    remote.write('a', `one\n${filler}\ncu`)
    events.set(20, () => remote.write('a', `two\n${filler}\ncut\n`))
    expect(await read(5)).toEqual(['one', filler, 'two', filler, 'cut'])
  })

  it.each([
    ['a.txt', 'one\ntwo', ['one', 'two'], 61],
    ['a.json', '{}\n{"a":1}', [{}, { a: 1 }], 6],
  ])('arrives from the finished file %s', async (name, content, expected, second) => {
    const { remote, read, seconds } = setUpWithTime()
    remote.write(name, content)
    expect(await read(2)).toEqual(expected)
    expect(seconds()).toBe(second)
  })
})

describe('cleanup', () => {
  it('deletes a file after a restart, without reading it again', async () => {
    const { remote, source, read } = setUp({ 'cleanup.policy': 'delete' })
    remote.write('a', 'one\n')
    await read(1)
    await source.stop()
    expect(remote.files.size).toBe(1)
    expect(await source.next()).toMatchObject({ records: [], offsets: [{ offset: null }] })
    expect(remote.files.size).toBe(0)
  })

  it('keeps a file until its records are committed', async () => {
    const { remote, source } = setUp(
      { 'cleanup.policy': 'delete' },
      { ignoresCommitRequests: true },
    )
    let listings = 0
    remote.write('a', 'one\n')
    remote.onList = () => ++listings === 5 && remote.write('b', 'two\n')
    await source.read(2)
    expect([...remote.files.keys()]).toEqual(['in/a', 'in/b'])
  })

  it('moves files without overwriting, and those with skipped records to error.path', async () => {
    const config = { 'cleanup.policy': 'move', 'finished.path': 'done', 'error.path': 'bad' }
    const { remote, source } = setUp({ ...config, 'max.record.bytes': '5' }, { tolerance: 'all' })
    for (const content of ['one', 'two', 'too long\nok\n\xff']) {
      remote.write('a', Buffer.from(content, 'latin1'))
      while (remote.files.has('in/a')) await source.next()
    }
    expect([...remote.files.keys()]).toEqual(['done/a', 'done/a.1', 'bad/a'])
    expect(source.errors.map(({ message }) => message)).toEqual([
      'The record at byte 0 of in/a exceeds max.record.bytes',
      'The record at byte 12 of in/a is not valid UTF-8',
    ])
  })
})
