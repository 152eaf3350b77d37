import {
  appendFileSync,
  mkdtempDisposableSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { SinkDriver, SourceDriver } from '@naru/connect-api/testing'
import { beforeEach, describe, expect, it } from 'vitest'
import { fileSink } from './sink.ts'
import { fileSource } from './source.ts'

let file: string

beforeEach(() => {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'naru-file-'))
  file = join(directory.path, 'lines.txt')
  return () => directory.remove()
})

describe('file source', () => {
  const follow = (config = {}) =>
    new SourceDriver(fileSource, { file, topic: 'lines', 'poll.interval.ms': '1', ...config })
  const lines = async (source: ReturnType<typeof follow>, count: number) =>
    (await source.read(count)).map(({ value }) => value.value)

  it('waits for the file, and for the end of a line', async () => {
    await using source = follow()
    const first = lines(source, 3)
    writeFileSync(file, 'a\r\n\né\nunfini')
    expect(await first).toEqual(['a', '', 'é'])
    appendFileSync(file, 'shed\n')
    expect(await lines(source, 1)).toEqual(['unfinished'])
  })

  it('resumes after the last committed batch', async () => {
    writeFileSync(file, 'a\nb\nc\n')
    await using source = follow({ 'batch.size': '1' })
    await source.read(1)
    await source.commit()
    await source.read(1)
    await source.stop()
    expect(await lines(source, 2)).toEqual(['b', 'c'])
  })

  it("resumes from an offset of Kafka's connector", async () => {
    writeFileSync(file, 'a\nb\n')
    await using source = follow()
    source.setOffset({ filename: file }, { position: 2 })
    expect(await lines(source, 1)).toEqual(['b'])
  })

  it('finishes a rotated file before it reads the new one', async () => {
    writeFileSync(file, 'a\n')
    await using source = follow()
    await source.read(1)
    renameSync(file, `${file}.1`)
    appendFileSync(`${file}.1`, 'b\n')
    writeFileSync(file, 'a longer line\n')
    expect(await lines(source, 2)).toEqual(['b', 'a longer line'])
  })

  it('reads a successor with the same inode from its start', async () => {
    writeFileSync(file, 'a\n')
    let opens = 0
    const resolvePath = async () => {
      if (++opens === 2) {
        writeFileSync(`${file}.1`, 'b\nc\n')
        renameSync(`${file}.1`, file)
      }
      return file
    }
    await using source = new SourceDriver(
      {
        ...fileSource,
        read: (context) => fileSource.read({ ...context, resolvePath }),
      } as typeof fileSource,
      { file, topic: 'lines', 'poll.interval.ms': '1' },
    )
    await source.read(1)
    renameSync(file, `${file}.1`)
    expect(await lines(source, 1)).toEqual(['b', 'c'])
  })

  it('rejects a directory', async () => {
    await using source = follow({ file: dirname(file) })
    await expect(source.read(1)).rejects.toThrow('is not a regular file')
  })

  it('starts over after a truncation', async () => {
    writeFileSync(file, 'first\n')
    await using source = follow()
    await source.read(1)
    writeFileSync(file, 'b\n')
    expect(await lines(source, 1)).toEqual(['b'])
  })

  it.each(['running', 'stopped'])(
    'starts over in a file that was overwritten while %s',
    async (state) => {
      for (const [old, ...overwritten] of [
        ['amount=12345', 'amount=1000000', 'next'],
        ['same size', 'SAME SIZE'],
        ['one\nend', 'two', 'end', 'more'],
      ]) {
        writeFileSync(file, `${old}\n`)
        await using source = follow()
        await source.read(1)
        await source.commit()
        if (state === 'stopped') await source.stop()
        writeFileSync(file, `${overwritten.join('\n')}\n`)
        expect(await lines(source, overwritten.length)).toEqual(overwritten)
      }
    },
  )

  it('continues in a file that is longer than its checked bytes, through restarts', async () => {
    const expected = Array.from({ length: 3000 }, (_, index) => `${index}`.padEnd(99))
    writeFileSync(file, `${expected.join('\n')}\n`)
    await using source = follow({ 'batch.size': '150', 'max.line.bytes': '40000' })
    const values: unknown[] = []
    while (values.length < expected.length) {
      values.push(...(await lines(source, 500)))
      await source.commit()
      await source.stop()
      if (values.length > 2500) appendFileSync(file, 'last\n'.repeat(500))
    }
    expect(values.slice(0, expected.length + 1).filter((it) => it !== 'last')).toEqual(expected)
  })

  it.each([
    ['a\nb\n', ['b']],
    ['abc\n', ['abc']],
    ['\n', ['']],
  ])('continues an offset without a checksum only after a line of %j', async (text, expected) => {
    writeFileSync(file, text)
    await using source = follow()
    source.setOffset(
      { filename: file },
      { position: 2, inode: statSync(file, { bigint: true }).ino },
    )
    expect(await lines(source, 1)).toEqual(expected)
  })

  it('treats a line that is not UTF-8 as invalid', async () => {
    writeFileSync(file, 'a\n\xff\nb\n', 'latin1')
    await using source = follow()
    expect(await lines(source, 1)).toEqual(['a'])
    await expect(source.read(1)).rejects.toThrow(/byte 2 .* is not UTF-8/)
    await using tolerant = new SourceDriver(fileSource, { file, topic: 't' }, { tolerance: 'all' })
    expect(await lines(tolerant, 2)).toEqual(['a', 'b'])
    expect(tolerant.errors).toHaveLength(1)
  })

  it('accounts for the unfinished line of a rotated file', async () => {
    writeFileSync(file, 'a\nunfini')
    await using source = follow()
    await source.read(1)
    renameSync(file, `${file}.1`)
    writeFileSync(file, 'b\n')
    expect(await lines(source, 1)).toEqual(['b'])
    expect(source.dropped).toHaveLength(1)
  })

  it('fails at a line that exceeds the limit', async () => {
    writeFileSync(file, 'abc\nabcd\n')
    await using source = follow({ 'max.line.bytes': '3' })
    expect(await lines(source, 1)).toEqual(['abc'])
    await expect(source.read(1)).rejects.toThrow(/byte 4 .* exceeds max.line.bytes/)
  })
})

describe('file sink', () => {
  it('appends text as it is and other values as JSON, after any partial line', async () => {
    writeFileSync(file, 'parti')
    await using sink = new SinkDriver(fileSink, { file })
    await sink.put(
      ['a', { id: 1 }, null, Buffer.of(255)].map((value) => ({ value: { schema: null, value } })),
    )
    expect(await sink.commit()).toEqual([{ topic: 'test', partition: 0, offset: 4n }])
    expect(readFileSync(file, 'latin1')).toBe('parti\na\n{"id":1}\nnull\n\xff\n')
  })
})
