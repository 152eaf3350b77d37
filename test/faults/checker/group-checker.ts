/**
 * Checks the operation log of one consumer group. Members report independently, so their events are
 * sorted by time once the operation log is complete.
 */
import type { Finding } from './finding.ts'
import { GroupPartition, type ObservedLog, type ReadRange } from './group-partition.ts'
import type { Assign, Commit, Committed, Poll } from './operation-log.ts'

export type GroupLine = Assign | Poll | Commit | Committed

type Event = Assign | ReadRange | Commit | Committed

export class GroupChecker {
  readonly #events: Event[] = []

  add(line: GroupLine): void {
    if (line.kind === 'poll') this.#events.push(...rangesOf(line))
    else this.#events.push(line)
  }

  /** `logs` is keyed by partition. If `isHealed`, the group must have consumed every record. */
  findings(logs: ReadonlyMap<number, ObservedLog>, isHealed: boolean): Finding[] {
    const partitions = new Map(
      [...logs.keys()].map((partition) => [partition, new GroupPartition(partition)]),
    )
    for (const event of this.#events.toSorted((a, b) => timeOf(a) - timeOf(b))) {
      if (event.kind === 'assign')
        for (const partition of partitions.values()) partition.onAssign(event)
      else partitions.get(event.partition)?.add(event)
    }
    return [...partitions].flatMap(([number, partition]) =>
      partition.findings(logs.get(number) as ObservedLog, isHealed),
    )
  }
}

/** Splits a poll into contiguous offset ranges. */
function rangesOf({ client, partition, endMs, records }: Poll): ReadRange[] {
  const ranges: { kind: 'read'; from: number; to: number }[] = []
  for (const [offset] of records) {
    const last = ranges.at(-1)
    if (last?.to === offset) last.to++
    else ranges.push({ kind: 'read', from: offset, to: offset + 1 })
  }
  return ranges.map((range) => ({ ...range, client, partition, atMs: endMs }))
}

function timeOf(event: Event): number {
  return event.kind === 'committed' ? event.endMs : event.atMs
}
