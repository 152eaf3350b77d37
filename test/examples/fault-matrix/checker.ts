/** Compares the output of the example programs with the log, as a third-party client reads it. */
import { run } from '../../support/run.ts'

export type Role = 'produce' | 'consume' | 'tail' | 'worker'

export interface Entry {
  /** `TOPIC/PARTITION@OFFSET` */
  readonly position: string
  readonly value: string
}

/** What a program has printed, in order. */
export interface OperationLog {
  readonly name: string
  readonly role: Role
  readonly entries: readonly Entry[]
}

export async function readLog(bootstrap: string, topic: string): Promise<Entry[]> {
  const output = await run('kcat', ['-Ceq', '-b', bootstrap, '-t', topic, '-f', '%t/%p@%o %s\n'])
  const lines = [...output.matchAll(/^(\S+) (.*)$/gm)]
  return lines.map(([, position = '', value = '']) => ({ position, value }))
}

export function violationsOf(
  log: readonly Entry[],
  operationLogs: readonly OperationLog[],
): string[] {
  const violations: string[] = []
  const report = (problem: string, records: Iterable<string>) => {
    for (const record of records) violations.push(`${problem} ${record}`)
  }
  const stored = new Set(log.map(textOf))
  const writes = operationLogs.flatMap(({ role, entries }) => (role === 'produce' ? entries : []))
  // Each value is acknowledged once, so this finds every duplicate.
  report('no producer acknowledged', stored.difference(new Set(writes.map(textOf))))
  for (const { name, role, entries } of operationLogs) {
    const printed = entries.map(textOf)
    const distinct = new Set(printed)
    report(`the log lacks ${name}'s`, distinct.difference(stored))
    if (role !== 'produce') report(`${name} skipped`, stored.difference(distinct))
    // A consumer may go back to its committed offsets, and a queue has no order.
    if (role !== 'worker')
      report(`${name} repeated or reordered`, notAscending(role === 'consume' ? distinct : printed))
  }
  return violations
}

function textOf({ position, value }: Entry): string {
  return `${position} ${value}`
}

function* notAscending(records: Iterable<string>): Generator<string> {
  const lastOffsets = new Map<string, number>()
  for (const record of records) {
    const [partition = '', offset] = record.split(/[@ ]/)
    if (Number(offset) <= (lastOffsets.get(partition) ?? -1)) yield record
    lastOffsets.set(partition, Number(offset))
  }
}
