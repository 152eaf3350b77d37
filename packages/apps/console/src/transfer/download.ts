/** Renders records as a file. An incomplete file says so in its last line. */
import { isUtf8 } from 'node:buffer'
import { pluralize } from '@naru/base'
import type { BatchRecord } from '@naru/client'
import { escapeFormula } from '@naru/model'
import type { DownloadFrame } from '../api-types.ts'
import type { Decoded } from '../records/matcher.ts'
import { detectText } from '../records/payloads.ts'
import type { SelectedRecords } from './selected-records.ts'

export const downloadFormats = ['jsonl', 'csv'] as const

/** The browser holds the file in memory until it is complete. */
const maxFileBytes = 128 << 20
const maxFrameLength = 256 << 10
const csvColumns = ['partition', 'offset', 'timestamp', 'key', 'value', 'headers']

export async function* download(
  topic: string,
  selected: SelectedRecords,
  format: (typeof downloadFormats)[number],
  maxBytes = maxFileBytes,
): AsyncGenerator<DownloadFrame> {
  let text = format === 'csv' ? csvRow(csvColumns) : ''
  let [records, bytes, undecoded] = [0, 0, 0]
  const frame = () => {
    const result = { text, records, scanned: selected.scanned }
    text = ''
    return result
  }
  const isFull = () => bytes > maxBytes
  for await (const { partition, records: chunk } of selected.chunks()) {
    for (const record of chunk) {
      const decoded = format === 'csv' ? await selected.matcher.decode(record) : undefined
      const line = decoded
        ? csvLine(partition, record, decoded)
        : jsonLine(topic, partition, record)
      bytes += Buffer.byteLength(line)
      if (isFull()) break
      text += line
      records++
      if (decoded?.key?.problem ?? decoded?.value?.problem) undecoded++
      if (text.length >= maxFrameLength) yield frame()
    }
    if (isFull()) break
    yield frame()
  }
  const problems = [
    isFull() && `The file would exceed ${maxBytes >> 20} MiB.`,
    undecoded > 0 && `The file has hex for ${pluralize(undecoded, 'undecodable message')}.`,
    ...selected.problems,
  ].filter((problem) => problem !== false)
  const incomplete = problems.join(' ')
  if (incomplete !== '')
    text +=
      format === 'csv'
        ? csvRow([`Incomplete: ${incomplete}`])
        : `${JSON.stringify({ incomplete })}\n`
  yield { ...frame(), problems }
}

/** A line of `naru consume --format ndjson`. `base64` lists the fields that are not UTF-8. */
export function jsonLine(topic: string, partition: number, record: BatchRecord): string {
  const parts = [
    ['key', record.key],
    ['value', record.value],
    ...record.headers.map(({ key, value }) => [`headers.${key}`, value] as const),
  ] as const
  // Headers with the same name share an entry of the list, and therefore their encoding.
  const base64 = new Set<string>(
    parts.flatMap(([name, data]) => (data && !isUtf8(data) ? name : [])),
  )
  const encode = (name: string, data: Buffer | null) =>
    data?.toString(base64.has(name) ? 'base64' : 'utf8') ?? null
  const line = {
    topic,
    partition,
    offset: String(record.offset),
    timestamp: String(record.timestamp),
    key: encode('key', record.key),
    value: encode('value', record.value),
    headers: record.headers.map(({ key, rawKey, value }) => ({
      key,
      keyBase64: rawKey?.toString('base64'),
      value: encode(`headers.${key}`, value),
    })),
    base64: [...base64],
  }
  return `${JSON.stringify(line)}\n`
}

function csvLine(partition: number, record: BatchRecord, { key, value }: Decoded): string {
  const headers = record.headers.map((header) =>
    header.value === null ? header.key : `${header.key}=${detectText(header.value).text}`,
  )
  const place = [partition, record.offset, record.timestamp].map(String)
  return csvRow([...place, key?.text, value?.text, headers.join('\n')])
}

/** RFC 4180. */
export function csvRow(cells: readonly (string | undefined)[]): string {
  const quoted = cells.map((cell) =>
    cell === undefined ? '' : `"${escapeFormula(cell).replaceAll('"', '""')}"`,
  )
  return `${quoted.join(',')}\r\n`
}
