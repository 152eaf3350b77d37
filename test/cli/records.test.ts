// End-to-end tests of `naru produce` and `naru consume`: no record is altered or silently lost.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { useCommandHost } from '../support/command-host/index.ts'
import { isInstalled } from '../support/installed.ts'
import { type CommandResult, naru, startNaru, startNaruOnTerminal } from '../support/naru.ts'
import { root } from '../support/sources.ts'

const hostedNaru = useCommandHost()

let broker: BrokerProcess
let env: Record<string, string>

beforeAll(async () => {
  broker = await BrokerProcess.start()
  env = { NARU_BOOTSTRAP: broker.bootstrap }
})

afterAll(async () => {
  await broker[Symbol.asyncDispose]()
})

function run(args: readonly string[], input: string | Buffer = ''): Promise<CommandResult> {
  return hostedNaru(args, { env, input })
}

async function ok(args: readonly string[], input: string | Buffer = ''): Promise<string> {
  const { code, stdout, stderr } = await run(args, input)
  expect({ args, code, stderr }).toEqual({ args, code: 0, stderr: '' })
  return stdout
}

/** Creates a topic and produces `lines` to it. */
async function createTopicWith(
  topic: string,
  lines: readonly string[],
  ...flags: string[]
): Promise<void> {
  await ok(['topic', 'create', topic, ...flags])
  if (lines.length === 0) return
  const file = join(broker.directory, `${topic}.txt`)
  writeFileSync(file, lines.map((line) => `${line}\n`).join(''))
  await ok(['produce', topic, file])
}

describe('produce', () => {
  it('reports the written offsets in every format', async () => {
    await createTopicWith('reported', [], '-p', '2')
    const produce = (...flags: string[]) =>
      ok(['produce', 'reported', '-p', '1', ...flags], 'a\nb\n')
    const text = await produce()
    expect(text.replace(/\d+ ms/, 'N ms')).toBe('2 records · reported:1 @0–1 · acks=all · N ms\n')
    expect(JSON.parse(await produce('--format', 'json'))).toEqual({
      apiVersion: 'naru/v1',
      kind: 'ProduceResult',
      items: [{ topic: 'reported', partition: 1, records: '2', first: '2', last: '3' }],
      errors: [],
    })
    const acknowledged = (await produce('--format', 'ndjson')).trimEnd().split('\n')
    expect(acknowledged.map((line) => JSON.parse(line))).toEqual([
      { line: '1', topic: 'reported', partition: 1, offset: '4' },
      { line: '2', topic: 'reported', partition: 1, offset: '5' },
    ])
    expect(await produce('--format', 'tsv')).toBe('reported\t1\t2\t6\t7\n')
    expect(await produce('--format', 'name')).toBe('reported:1\n')
  })

  it('strips only line terminators and accepts an unterminated last line', async () => {
    await createTopicWith('bytes', [])
    const lines = ['a\u2028b\rc', '', '\xff\x00\x1b[31m', 'last'].map((entry) =>
      Buffer.from(entry, 'latin1'),
    )
    const input = Buffer.concat(
      lines.map((line, n) => Buffer.concat([line, Buffer.from(n === 3 ? '' : '\r\n')])),
    )
    const file = join(broker.directory, 'lines')
    writeFileSync(file, input)
    await ok(['produce', 'bytes', file])
    const script = `"${process.execPath}" packages/apps/cli/bin/naru.js consume bytes -e -f '%v\\r\\n'`
    const printed = execFileSync('sh', ['-c', script], {
      cwd: root,
      env: { ...process.env, ...env },
    })
    expect(printed).toEqual(Buffer.concat([input, Buffer.from('\r\n')]))
  })

  it('writes keys, headers, tombstones and compressed batches', async () => {
    await createTopicWith('fields', [])
    await ok(['produce', 'fields', '-k', 'k', '-H', 'a=1', '-H', 'b=x=y'], 'v\n')
    await ok(['produce', 'fields', '--key-separator', '::', '-z', 'zstd'], 'k2::v:2\n::\n')
    await ok(['produce', 'fields', '--tombstone', '-k', 'k'])
    const read = await ok(['consume', 'fields', '-e', '-f', '%k|%v|%h\n'])
    expect(read).toBe('k|v|a=1,b=x=y\nk2|v:2|\n||\nk||\n')
    const records = await ok(['consume', 'fields', '-e', '--format', 'ndjson'])
    const values = records.trimEnd().split('\n')
    expect(values.map((line) => JSON.parse(line).value)).toEqual(['v', 'v:2', '', null])
  })

  it('handles input larger than the send window', async () => {
    await createTopicWith('many', [], '-p', '4')
    const lines = Array.from(
      { length: 30_000 },
      (_, n) => `${n}-${'x'.repeat(n % 10 === 0 ? 9_000 : 9)}`,
    )
    await ok(['produce', 'many', '-z', 'lz4'], `${lines.join('\n')}\n`)
    const read = await ok(['consume', 'many', '-e', '-f', '%v\n'])
    expect(read.split('\n').slice(0, -1).sort()).toEqual(lines.toSorted())
  })

  it('warns about an auto-created topic and suggests a similar name', async () => {
    await createTopicWith('invoices', [])
    const { code, stdout, stderr } = await run(['produce', 'invoice'], 'x\n')
    expect(code).toBe(0)
    expect(stdout).toContain('1 record · invoice:0 @0')
    expect(stderr).toBe('! topic invoice did not exist and was created; did you mean invoices?\n')
  })

  it.each(['table', 'json', 'ndjson'])(
    'reports the line number of an oversized record (%s)',
    async (format) => {
      const topic = `large-${format}`
      await createTopicWith(topic, [], '-c', 'max.message.bytes=1000')
      const input = `1\n2\n${'x'.repeat(2_000)}\n4\n`
      const { code, stdout, stderr } = await run(['produce', topic, '--format', format], input)
      expect(code).toBe(1)
      expect(stderr).toMatch(
        new RegExp(`^✗ Cannot write line 3 to ${topic}:0: .* \\(MESSAGE_TOO_LARGE, 10\\)\n`),
      )
      expect(stderr).toContain('where: line 3 of standard input; ')
      expect(stderr).toContain('done: 4 lines read, 3 written; not written: line 3;')
      expect(stderr).toContain('hint: Raise max.message.bytes')
      if (format === 'table') expect(stdout).toMatch(/^3 records · large-table:0 @0–2 · /)
      if (format === 'json') {
        const { items, errors } = JSON.parse(stdout)
        expect(items).toEqual([{ topic, partition: 0, records: '3', first: '0', last: '2' }])
        expect(errors).toHaveLength(1)
        expect(errors[0]).toMatchObject({ line: '3', code: 'KAFKA-10', outcome: 'not written' })
      }
      if (format === 'ndjson') {
        const lines = stdout
          .trimEnd()
          .split('\n')
          .map((line) => JSON.parse(line))
        expect(lines.map(({ line }) => line).sort()).toEqual(['1', '2', '3', '4'])
        expect(lines.find(({ line }) => line === '3').error.code).toBe('KAFKA-10')
      }
      expect(await ok(['consume', topic, '-e', '-f', '%v '])).toBe('1 2 4 ')
    },
  )

  it('stops at an invalid line', async () => {
    await createTopicWith('separated', [])
    const { code, stderr } = await run(
      ['produce', 'separated', '--key-separator', ':'],
      'a:1\nb2\nc:3\n',
    )
    expect(code).toBe(1)
    expect(stderr).toContain('✗ Cannot write line 2: the line has no ":" between key and value')
    expect(stderr).toContain(
      '2 lines read, 1 written; not written: line 2; nothing after line 2 was sent',
    )
    expect(await ok(['consume', 'separated', '-e', '-f', '%k=%v '])).toBe('a=1 ')
  })

  it('reports lines with an unknown outcome and exits with 4 when the broker stalls', async () => {
    await using other = await BrokerProcess.start()
    const flags = ['-b', other.bootstrap, '--timeout', '2s']
    expect((await hostedNaru(['topic', 'create', 'outage', '-b', other.bootstrap])).code).toBe(0)
    const { child, exited, until } = startNaru([
      'produce',
      'outage',
      '--format',
      'ndjson',
      ...flags,
    ])
    child.stdin.write('1\n2\n')
    await until('"line":"2"')
    process.kill(other.pid, 'SIGSTOP')
    child.stdin.write('3\n')
    const { code, stderr } = await exited
    process.kill(other.pid, 'SIGCONT')
    expect(stderr).toContain('✗ Cannot write line 3 to outage: ')
    expect(stderr).toContain(
      'done: 3 lines read, 2 written; possibly written: line 3; nothing after',
    )
    expect(stderr).toContain('code: NARU-NET-010')
    expect(code).toBe(4)
  })

  it('survives a broker restart', async () => {
    await using other = await BrokerProcess.start()
    const flags = ['-b', other.bootstrap]
    expect((await hostedNaru(['topic', 'create', 'again', ...flags])).code).toBe(0)
    const { child, exited, until } = startNaru(['produce', 'again', '--format', 'ndjson', ...flags])
    child.stdin.write('1\n')
    await until('"line":"1"')
    await other.kill()
    child.stdin.end('2\n')
    await other.restart()
    expect((await exited).code).toBe(0)
    const { stdout } = await hostedNaru(['consume', 'again', '-e', '-f', '%v ', ...flags])
    expect(stdout).toBe('1 2 ')
  })

  it('fails if stdout is closed before all records are written', async () => {
    await createTopicWith('closed-pipe', [])
    const { child, exited, until } = startNaru(['produce', 'closed-pipe', '--format', 'ndjson'], {
      env,
    })
    child.stdin.write('1\n')
    await until('"line":"1"')
    child.stdout.destroy()
    child.stdin.write('2\n')
    expect((await exited).code).toBe(1)
  })

  it('reports progress and exits with 130 when interrupted', async () => {
    await createTopicWith('interrupted', [])
    const { child, exited, until } = startNaru(['produce', 'interrupted', '--format', 'ndjson'], {
      env,
    })
    child.stdin.write('1\n2\n')
    await until('"line":"2"')
    child.kill('SIGINT')
    const { code, stderr } = await exited
    expect(code).toBe(130)
    expect(stderr).toContain('✗ Interrupted after line 2: 2 records written')
  })

  it.skipIf(!isInstalled('script'))('exits with 0 on Ctrl-C or Ctrl-D in a terminal', async () => {
    await createTopicWith('typed', [])
    for (const end of ['\x03', '\x04']) {
      const args = ['produce', 'typed', '--format', 'ndjson']
      const { child, exited, until } = startNaruOnTerminal(args, { env })
      await until('Type records, one per line')
      child.stdin.write('hello\n')
      await until('"line":"1"')
      child.stdin.write(end)
      expect((await exited).code).toBe(0)
    }
    expect(await ok(['consume', 'typed', '-e', '-f', '%v '])).toBe('hello hello ')
  })
})

describe('consume', () => {
  beforeAll(async () => {
    await createTopicWith('ten', ['0', '1', '2', '3', '4', '5', '6', '7', '8', '9'])
  })

  it.each([
    [['-o', 'start', '-n', '3'], '0 1 2 '],
    [['-o', 'start', '-n', '0'], ''],
    [['-e'], '0 1 2 3 4 5 6 7 8 9 '],
    [['-o', 'end', '-e'], ''],
    [['-o', '8', '-e'], '8 9 '],
    [['-o', '10', '-e'], ''],
    [['-o', '+7', '-e'], '7 8 9 '],
    [['-o', '-2', '-e'], '8 9 '],
    [['-o', '-200', '-n', '2'], '0 1 '],
    [['-o', '3:6'], '3 4 5 '],
    [['-o', ':2'], '0 1 '],
    [['-o', '8:end'], '8 9 '],
    [['-o', '8:900'], '8 9 '],
    [['-o', '900:end'], ''],
    [['-o', '@-1h:end'], '0 1 2 3 4 5 6 7 8 9 '],
    [['-o', '@2020-01-01:2021-01-01'], ''],
    [['-o', '@-1h', '-p', '0', '-n', '1'], '0 '],
  ])('%j', async (flags, expected) => {
    expect(await ok(['consume', 'ten', '-f', '%v ', ...flags])).toBe(expected)
  })

  it('prints one line per record and escapes control characters', async () => {
    await createTopicWith('odd', ['\x1b[31mred\tx\\', 'a—b'])
    await ok(['produce', 'odd', '--tombstone', '-k', 'k'])
    await ok(['produce', 'odd'], Buffer.from([0xff, 0xfe, 0x0a]))
    const table =
      'odd:0@0  -  \\x1b[31mred\\tx\\\\\nodd:0@1  -  a—b\nodd:0@2  k  (tombstone)\nodd:0@3  -  0xfffe\n'
    expect(await ok(['consume', 'odd', '-e'])).toBe(table)
    const tsv = await ok(['consume', 'odd', '-e', '--format', 'tsv'])
    expect(tsv.replace(/\t\d{13}\t/g, '\tT\t')).toBe(
      'odd\t0\t0\tT\t-\t\\x1b[31mred\\tx\\\\\nodd\t0\t1\tT\t-\ta—b\nodd\t0\t2\tT\tk\t-\nodd\t0\t3\tT\t-\t//4=\n',
    )
    expect(await ok(['consume', 'odd', '-n', '1', '-e', '--format', 'name'])).toBe('odd:0@0\n')
    const wide = await ok(['consume', 'odd', '-o', '1:2', '--format', 'wide'])
    expect(wide).toMatch(/^odd:0@1 {2}- {2}a—b {2}\d{4}-\d\d-\d\dT[\d:.]+Z\n$/)
  })

  it('prints one document for json and one line per record for ndjson', async () => {
    const document = JSON.parse(await ok(['consume', 'ten', '-e', '-n', '2', '--format', 'json']))
    const item = {
      topic: 'ten',
      partition: 0,
      offset: '1',
      timestamp: expect.stringMatching(/^\d{13}$/),
      key: null,
      value: '1',
      headers: [],
      base64: [],
    }
    expect(document).toMatchObject({ apiVersion: 'naru/v1', kind: 'RecordList', errors: [] })
    expect(document.items[1]).toEqual(item)
    const empty = await ok(['consume', 'ten', '-o', 'end', '-e', '--format', 'json'])
    expect(JSON.parse(empty)).toEqual({ ...document, items: [] })
    const lines = (await ok(['consume', 'ten', '-o', '1:2', '--format', 'ndjson'])).trimEnd()
    expect(JSON.parse(lines)).toEqual(item)
  })

  it('reports the valid range for an out-of-range offset', async () => {
    const { code, stderr } = await run(['consume', 'ten', '-o', '100'])
    expect(code).toBe(1)
    expect(stderr).toContain(
      'offset 100 is out of range for ten:0, which has offsets 0 to 9 (OFFSET_OUT_OF_RANGE, 1)',
    )
    expect(stderr).toContain('hint: -o 100:end reads')
    const absent = await run(['consume', 'ten', '-p', '4'])
    expect(absent.code).toBe(1)
    expect(absent.stderr).toContain('ten has no partition 4 (UNKNOWN_TOPIC_OR_PARTITION, 3)')
  })

  it.each(['SIGINT', 'SIGTERM'] as const)(
    'follows the topic and completes the JSON document on %s',
    async (signal) => {
      const topic = `followed-${signal}`
      await createTopicWith(topic, ['before'])
      const args = ['consume', topic, '-o', 'start', '--format', 'json']
      const { child, exited, until } = startNaru(args, { env })
      await until('"before"')
      await ok(['produce', topic], 'after\n')
      await until('"after"')
      child.kill(signal)
      const { code, stdout, stderr } = await exited
      expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
      const { items } = JSON.parse(stdout)
      expect(items.map(({ value }: { value: string }) => value)).toEqual(['before', 'after'])
    },
  )

  it('embeds the error in the JSON document when the broker dies', async () => {
    await using other = await BrokerProcess.start()
    const flags = ['-b', other.bootstrap, '--timeout', '2s']
    expect((await hostedNaru(['topic', 'create', 'outage', '-b', other.bootstrap])).code).toBe(0)
    expect((await hostedNaru(['produce', 'outage', ...flags], { input: 'x\n' })).code).toBe(0)
    const args = ['consume', 'outage', '-o', 'start', '--format', 'json', ...flags]
    const { exited, until } = startNaru(args)
    await until('"x"')
    await other.kill()
    const { code, stdout, stderr } = await exited
    expect(code).toBe(3)
    const { kind, items, errors } = JSON.parse(stdout)
    expect({ kind, count: items.length, code: errors[0].code }).toEqual({
      kind: 'RecordList',
      count: 1,
      code: 'NARU-NET-002',
    })
    expect(stderr).toContain('✗ Cannot read topic outage: ')
  })

  it('respects stdout backpressure', async () => {
    const line = 'x'.repeat(100_000)
    await ok(['topic', 'create', 'slow'])
    await ok(['produce', 'slow', '-z', 'zstd'], `${line}\n`.repeat(200))
    const measure = `
      const { stdout } = process
      const { write } = stdout
      let peak = 0
      stdout.write = (...args) => {
        const hasCapacity = write.apply(stdout, args)
        peak = Math.max(peak, stdout.writableLength)
        return hasCapacity
      }
      process.on('exit', () => process.stderr.write(String(peak)))`
    const node = ['--import', `data:text/javascript,${encodeURIComponent(measure)}`]
    const args = ['consume', 'slow', '-e', '-f', '%v']
    const { code, stdout, stderr } = await naru(args, { env, node })
    expect({ code, bytes: stdout.length }).toEqual({ code: 0, bytes: 200 * line.length })
    expect(Number(stderr)).toBeLessThan(1_000_000)
  })

  it('exits silently when stdout is closed', async () => {
    await createTopicWith(
      'long',
      Array.from({ length: 2_000 }, (_, n) => `${n}-${'x'.repeat(1_000)}`),
    )
    const consume = `"${process.execPath}" packages/apps/cli/bin/naru.js consume long -o start`
    const script = `{ ${consume} -f '%o\\n%v\\n' 2>&1; echo "exit $?" >&2; } 2>&3 | head -n 1`
    const options = { cwd: root, env: { ...process.env, ...env }, timeout: 20_000 } as const
    const printed = execFileSync('bash', ['-c', `(${script}) 3>&1`], options)
    expect(printed.toString().split('\n').sort()).toEqual(['', '0', 'exit 0'])
  })
})
