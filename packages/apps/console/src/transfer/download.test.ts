import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { csvRow, download, jsonLine } from './download.ts'
import type { SelectedRecords } from './selected-records.ts'

const bytes = fc.option(
  fc.oneof(fc.uint8Array(), fc.string({ unit: 'binary' })).map((data) => Buffer.from(data)),
)
const header = fc.record({ key: fc.constantFrom('a', 'b', ''), value: bytes })

it('a JSON line preserves every byte, null and repeated header', async () => {
  const content = fc.record({ key: bytes, value: bytes, headers: fc.array(header) })
  const property = fc.property(content, (original) => {
    const text = jsonLine('t', 0, { ...original, offset: 2n ** 62n, timestamp: -1n })
    const line = JSON.parse(Buffer.from(text).toString())
    const decode = (name: string, data: string | null) =>
      data === null ? null : Buffer.from(data, line.base64.includes(name) ? 'base64' : 'utf8')
    expect({
      key: decode('key', line.key),
      value: decode('value', line.value),
      headers: line.headers.map(({ key, value }: { key: string; value: string | null }) => {
        return { key, value: decode(`headers.${key}`, value) }
      }),
    }).toEqual(original)
    expect(line.offset).toBe('4611686018427387904')
  })
  await fc.assert(property)
})

it('a CSV cell is never a formula', () => {
  expect(csvRow(['=1+1', ' @SUM(A1)', '-1+2', '\t', '-1.5', 'a"\n,=b', '', undefined])).toBe(
    `"'=1+1","' @SUM(A1)","'-1+2","'\t","-1.5","a""\n,=b","",\r\n`,
  )
})

it('a file that reaches its size limit says so in its last line', async () => {
  const record = {
    key: null,
    value: Buffer.alloc(400_000, 'x'),
    headers: [],
    offset: 0n,
    timestamp: 0n,
  }
  const chunks = () => [{ partition: 0, records: [record, record, record] }]
  const selected = { chunks, scanned: 3, problems: [] } as unknown as SelectedRecords
  const frames = await Array.fromAsync(download('t', selected, 'jsonl', 1 << 20))
  const problem = 'The file would exceed 1 MiB.'
  expect(frames.at(-1)).toMatchObject({ records: 2, problems: [problem] })
  expect(frames.at(-1)?.text).toBe(`{"incomplete":"${problem}"}\n`)
})

it('a CSV file says that it has messages that could not be decoded', async () => {
  const record = { key: null, value: Buffer.of(0), headers: [], offset: 0n, timestamp: 0n }
  const selected = {
    chunks: () => [{ partition: 0, records: [record] }],
    matcher: { decode: () => ({ key: null, value: { text: '00', problem: 'No registry' } }) },
    problems: [],
  } as unknown as SelectedRecords
  const frames = await Array.fromAsync(download('t', selected, 'csv'))
  expect(frames.at(-1)?.problems).toEqual(['The file has hex for 1 undecodable message.'])
})
