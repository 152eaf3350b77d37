import type { ConnectRecord, SourceBatch, SourcePosition } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { expect, it } from 'vitest'
import { captureChanges } from './capture-changes.ts'
import { type CaptureContext, captureKeys } from './capture-config.ts'
import { CapturedTable } from './captured-table.ts'
import type { ChangeSource, LogState } from './change-source.ts'
import { primitiveTypes } from './column-types.ts'
import { changeEventOf } from './envelope.ts'
import { type TableVersion, tableVersionOf } from './table-version.ts'

/** Each entry is a transaction: the id of an inserted row, or a truncation. */
const log = [1, 2, 'truncate', 3] as const

/** Runs a task without transactions, which crashes when it has stored `writes` offsets. */
async function run(
  stored: Map<string, SourcePosition>,
  writes: number,
  serverMs = 0,
  topic?: readonly ConnectRecord[],
) {
  const context = {
    config: parseConfig(captureKeys, { 'topic.prefix': 'p', 'snapshot.mode': 'no_data' }).config,
    clock: { now: () => 0, monotonic: () => 0 },
    logger: { info() {}, warn() {} },
    reportTable() {},
    signal: new AbortController().signal,
    exactlyOnce: false,
    requestCommit: () => (isCommitRequested = true),
    offset: async (partition: SourcePosition) => stored.get(JSON.stringify(partition)),
    lastRecords: async () => topic,
  } as unknown as CaptureContext
  let isCommitRequested = false
  const table = new CapturedTable(context, {
    name: 's.t',
    columns: [{ name: 'id', type: primitiveTypes.int32, optional: false }],
    primaryKey: ['id'],
    sourceSchema: { type: 'struct', fields: [] },
  })
  async function* read({ cursor, versions }: LogState) {
    for (const entry of log.slice(Number(cursor.position['at']))) {
      const records: ConnectRecord[] = []
      if (entry === 'truncate') versions.update('s.t', { rows: 'truncated' })
      if (versions.adopt(table)) yield []
      if (entry === 'truncate') table.change(records, 't', null, null, {})
      else table.change(records, 'c', null, [String(entry)], {})
      cursor.advance({ at: Number(cursor.position['at']) + 1 })
      yield records
    }
  }
  const source = {
    now: async () => serverMs,
    findGap: async () => undefined,
    initialPosition: async () => ({ at: 0 }),
    listTables: async () => ['s.t'],
    openLog: async (state: LogState) => ({ batches: read(state) }),
  } as unknown as ChangeSource<string>
  const records: ConnectRecord[] = []
  const uncommitted: SourceBatch[] = []
  for await (const batch of captureChanges(
    context,
    async () => source,
    (error) => error,
  )) {
    records.push(...batch.records)
    uncommitted.push(batch)
    if (!isCommitRequested) continue
    isCommitRequested = false
    const offsets = uncommitted.flatMap((it) => it.offsets ?? [])
    const latest = new Map(offsets.map((it) => [JSON.stringify(it.partition), it.offset]))
    // The offsets of one commit are in different partitions. A table's comes first at worst.
    for (const [key, offset] of [...latest].reverse()) {
      if (writes-- === 0) return records
      stored.set(key, offset as SourcePosition)
    }
    for (const { onCommit } of uncommitted.splice(0)) await onCommit?.()
  }
  return records
}

it.each([0, 1, 2, 3, 4, 5])(
  'a crash after %i offsets neither loses a truncation nor gives its version to an older row',
  async (writes) => {
    const stored = new Map<string, SourcePosition>()
    const records = [...(await run(stored, writes)), ...(await run(stored, Infinity))]
    const versions = records.map(({ headers }) => tableVersionOf(headers) as TableVersion)
    const numbers = versions.map(({ version }) => version)
    expect(numbers).toEqual(numbers.toSorted())
    const cleared = versions.at(-1)?.cleared ?? 0
    const kept = records.filter((_, at) => (numbers[at] as number) >= cleared)
    const ids = kept.flatMap((record) => changeEventOf(record)?.after?.['id'] ?? [])
    expect(new Set(ids)).toEqual(new Set([3]))
  },
)

it("versions rise across a reset of the offsets, although the worker's clock is behind", async () => {
  const last = (await run(new Map(), Infinity, 1000)).at(-1)
  const [first] = await run(new Map(), Infinity, 2000)
  expect(tableVersionOf(first?.headers)?.version).toBeGreaterThan(
    tableVersionOf(last?.headers)?.version as number,
  )
})

it('versions rise above those in the topic after a reset, although both clocks were set back', async () => {
  const topic = await run(new Map(), Infinity, 2000)
  const [first] = await run(new Map(), Infinity, 1000, topic)
  expect(tableVersionOf(first?.headers)?.version).toBeGreaterThan(
    tableVersionOf(topic.at(-1)?.headers)?.version as number,
  )
})
