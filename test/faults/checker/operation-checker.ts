/** Finds anomalies in an operation log, incrementally because a long one does not fit in memory. */
import type { Finding } from './finding.ts'
import { GroupChecker, type GroupLine } from './group-checker.ts'
import type { OperationLine } from './operation-log.ts'
import { PartitionChecker } from './partition-checker.ts'

export class OperationChecker {
  readonly #partitions = new Map<number, PartitionChecker>()
  readonly #groups = new Map<string, GroupChecker>()
  #isHealed = false

  add(line: OperationLine): void {
    switch (line.kind) {
      case 'send':
        this.#partition(line.partition).onSend(line)
        break
      case 'assign':
        if (line.group !== undefined) this.#addToGroup(line.group, line)
        else
          for (const partition of line.partitions) this.#partition(partition).onAssign(line.client)
        break
      case 'poll':
        this.#partition(line.partition).onPoll(line)
        if (line.group !== undefined) this.#addToGroup(line.group, line)
        break
      case 'commit':
      case 'committed':
        this.#addToGroup(line.group, line)
        break
      case 'healed':
        this.#isHealed = true
        break
      case 'leave':
      case 'note':
        break
    }
  }

  /** Returns all anomalies. Call after the last line has been added. */
  findings(): Finding[] {
    const partitions = [...this.#partitions.values()]
    const findings = partitions.flatMap((partition) => partition.findings(this.#isHealed))
    const groups = [...this.#groups.values()]
    return [
      ...findings,
      ...groups.flatMap((group) => group.findings(this.#partitions, this.#isHealed)),
    ]
  }

  #partition(number: number): PartitionChecker {
    const existing = this.#partitions.get(number)
    if (existing !== undefined) return existing
    const checker = new PartitionChecker(number)
    this.#partitions.set(number, checker)
    return checker
  }

  #addToGroup(name: string, line: GroupLine): void {
    const group = this.#groups.get(name) ?? new GroupChecker()
    this.#groups.set(name, group)
    group.add(line)
  }
}

export function checkOperationLog(lines: Iterable<OperationLine>): Finding[] {
  const checker = new OperationChecker()
  for (const line of lines) checker.add(line)
  return checker.findings()
}
