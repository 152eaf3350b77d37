import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { Snapshot, SnapshotRef, TableMetadata } from '../spec/metadata.ts'
import { expiredSnapshots } from './expiry.ts'

const nowMs = 100
const count = 12
const index = fc.nat(count - 1)
const ref = fc.record(
  {
    'snapshot-id': index,
    type: fc.constantFrom('branch', 'tag'),
    'min-snapshots-to-keep': fc.integer({ min: 1, max: 5 }),
    'max-snapshot-age-ms': fc.nat(nowMs),
  },
  { requiredKeys: ['snapshot-id', 'type'] },
)

/** A tree of snapshots, of which the connector wrote some. */
const tables = fc
  .record({
    nodes: fc.array(fc.tuple(index, fc.nat(3).map(Boolean)), {
      minLength: count,
      maxLength: count,
    }),
    refs: fc.dictionary(fc.constantFrom('main', 'a', 'b'), ref),
    maxAgeMs: fc.nat(nowMs),
    minCount: fc.integer({ min: 1, max: 3 }),
  })
  .map(({ nodes, refs, maxAgeMs, minCount }) => {
    const snapshots = nodes.map(([parent, isOwn], id) => ({
      'snapshot-id': id,
      'parent-snapshot-id': id === 0 ? undefined : parent % id,
      'sequence-number': id + 1,
      'timestamp-ms': id * 8,
      summary: isOwn ? { 'naru.connector': 'sink' } : {},
    }))
    const properties = {
      'history.expire.max-snapshot-age-ms': String(maxAgeMs),
      'history.expire.min-snapshots-to-keep': String(minCount),
    }
    const table = { snapshots, refs, properties } as unknown as TableMetadata
    return { table, maxAgeMs, minCount }
  })

it('expires exactly the own snapshots that no rule retains, and whose ancestors expire too', async () => {
  await fc.assert(
    fc.property(tables, ({ table, maxAgeMs, minCount }) => {
      const refs = Object.values(table.refs)
      const ancestorsOf = (id: number | bigint | undefined): Snapshot[] => {
        const snapshot = table.snapshots[Number(id)]
        return snapshot ? [snapshot, ...ancestorsOf(snapshot['parent-snapshot-id'])] : []
      }
      const depthIn = (branch: SnapshotRef, snapshot: Snapshot) =>
        branch.type === 'branch' ? ancestorsOf(branch['snapshot-id']).indexOf(snapshot) : -1
      const isRetained = (snapshot: Snapshot) => {
        const ageMs = nowMs - snapshot['timestamp-ms']
        const branches = refs.filter((each) => depthIn(each, snapshot) >= 0)
        if (snapshot.summary?.['naru.connector'] === undefined) return true
        if (refs.some((each) => each['snapshot-id'] === snapshot['snapshot-id'])) return true
        if (branches.length === 0) return ageMs <= maxAgeMs
        return branches.some(
          (branch) =>
            depthIn(branch, snapshot) < (branch['min-snapshots-to-keep'] ?? minCount) ||
            ageMs <= (branch['max-snapshot-age-ms'] ?? maxAgeMs),
        )
      }
      expect(expiredSnapshots(table, 'sink', nowMs)).toEqual(
        table.snapshots.filter(
          (snapshot) => !ancestorsOf(snapshot['snapshot-id']).some(isRetained),
        ),
      )
    }),
  )
})
