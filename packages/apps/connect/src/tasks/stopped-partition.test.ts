import { DataError, type SinkRecord, type SourceTableState } from '@naru/connect-api'
import { describe, expect, it } from 'vitest'
import { StoppedPartition } from './stopped-partition.ts'

interface Event {
  readonly id?: number
  readonly version: number
  readonly baseline?: number
  readonly table?: string
  readonly columns?: readonly string[]
}

function recordOf({ id = 0, columns = ['a'] }: Event, offset: bigint): SinkRecord {
  const fields = columns.map((name) => ({ name, schema: { type: 'string' } as const }))
  const value = { schema: { type: 'struct', fields }, value: {} } as const
  return {
    topic: 't',
    originalTopic: 't',
    partition: 0,
    offset,
    key: { schema: null, value: { id } },
    value,
  }
}

function read(partition: StoppedPartition, ...events: Event[]): StoppedPartition {
  for (const event of events) {
    const { version, baseline = 0, table = 't' } = event
    partition.observe(recordOf(event, partition.position++), {
      server: 's',
      table,
      version,
      baseline,
    })
  }
  return partition
}

/** The row with id 1 fails at offset 10, in a reload that began at version 5. */
function failed(...later: Event[]): StoppedPartition {
  const event = { id: 1, version: 5, baseline: 5 }
  const failure = {
    table: 't',
    error: new DataError('NUL'),
    record: recordOf(event, 10n),
    offset: 10n,
  }
  return read(new StoppedPartition(10n, failure), event, ...later)
}

const origin = (state: Partial<SourceTableState> = {}): SourceTableState => ({
  server: 's',
  table: 't',
  topic: 't',
  version: 6,
  baseline: 5,
  reloaded: 5,
  isLoading: false,
  isDropped: false,
  canReload: true,
  ...state,
})
const stay = { action: 'stay' }
const request = { action: 'request', version: 5 }

describe('after a failure', () => {
  it('requests no reload for other rows, for a new column, or at the end of the failed reload', () => {
    const partition = failed({ version: 5 }, { version: 6 }, { version: 7, columns: ['a', 'b'] })
    expect(partition.takeLaterRow()).toBeUndefined()
    expect(partition.decide(origin({ version: 7 }))).toEqual(stay)
  })

  it('requests a reload only when the sink accepts the latest state of the row', () => {
    const partition = failed({ id: 1, version: 5 }, { id: 1, version: 5 })
    expect(partition.takeLaterRow()?.offset).toBe(12n)
    expect(partition.decide(origin())).toEqual(stay)
    partition.isRowCured = true
    expect(partition.decide(origin())).toEqual(request)
  })

  it('requests a reload when a column is gone, if the source can reload the table', () => {
    const partition = failed({ version: 6, columns: ['b'] })
    expect(partition.decide(origin())).toEqual(request)
    for (const other of [undefined, origin({ canReload: false }), origin({ isDropped: true })]) {
      expect(partition.decide(other)).toEqual(stay)
    }
  })

  it('requests a baseline after any later reload, and never skips to one that deletes no rows', () => {
    const partition = failed({ version: 6, baseline: 5 }, { version: 7, baseline: 5 })
    expect(partition.decide(origin({ version: 7, reloaded: 6 }))).toEqual(request)
  })

  it('resumes at the first record of the latest reload', () => {
    const partition = failed(
      { version: 6, baseline: 6 },
      { version: 7, baseline: 7 },
      { version: 8, baseline: 7 },
    )
    expect(partition.decide(undefined)).toEqual({ action: 'resume', offset: 12n })
  })

  it('passes a reload without rows for the partition only when that is complete', () => {
    const partition = failed()
    expect(partition.decide(origin({ baseline: 6, isLoading: true }))).toEqual({ action: 'await' })
    expect(partition.decide(origin({ baseline: 6 }))).toEqual({ action: 'skip', offset: 11n })
  })

  it('never passes a record of another table or of another producer', () => {
    const foreign = failed()
    foreign.observeForeign()
    for (const partition of [foreign, failed({ version: 5, table: 'other' })]) {
      read(partition, { version: 6, baseline: 6 })
      expect(partition.decide(origin({ baseline: 6 }))).toEqual(stay)
    }
  })
})

describe('after a gap', () => {
  it('does not rely on a reload whose first records may have been deleted', () => {
    const partition = read(new StoppedPartition(10n), { version: 5, baseline: 5 })
    expect(partition.decide(origin())).toEqual(request)
  })

  it('requests a reload for an empty partition, and resumes at its first record', () => {
    const partition = new StoppedPartition(10n)
    expect(partition.decide(origin())).toEqual({ action: 'request', version: 6 })
    read(partition, { version: 6, baseline: 5 }, { version: 7, baseline: 7 })
    expect(partition.decide(origin())).toEqual({ action: 'resume', offset: 11n })
  })

  it('stays stopped if another table of the topic may have lost records', () => {
    const partition = read(new StoppedPartition(10n), { version: 5 }, { version: 6, baseline: 6 })
    const selected = partition.originAmong([origin(), origin({ table: 'other' })], 't')
    expect(partition.decide(selected)).toEqual(stay)
  })
})
