/** Checks what the applications observed against what the brokers stored. No I/O. */
import { checkInvariant } from '../raft/raft-oracle.ts'
import { timeouts } from './application-options.ts'
import type { Handling, OperationLog, Tenure, Write } from './operation-log.ts'
import type { StoredPartition, VisibleRecord } from './stored-records.ts'

/** Throws at the first violation of a safety property. These hold at any time. */
export function checkSafety(
  operations: OperationLog,
  partitions: readonly StoredPartition[],
): void {
  for (const [partition, stored] of partitions.entries()) {
    const tenures = operations.tenures.filter((tenure) => tenure.partition === partition)
    const writes = operations.writes.filter((write) => write.partition === partition)
    checkWrites(writes, stored)
    for (const tenure of tenures) checkTenure(operations, tenure, stored)
    checkHandovers(operations, tenures)
    checkCommits(partition, tenures, stored)
    checkOutput(partition, stored)
  }
}

/** Describes what remains to be done. Nothing does once the applications have caught up. */
export function* unfinishedWork(
  operations: OperationLog,
  partitions: readonly StoredPartition[],
  isTransforming: boolean,
): Generator<string> {
  const visible = new Set(partitions.flatMap(({ input }) => input.map(({ value }) => value)))
  for (const { value, outcome } of operations.writes)
    if (outcome === 'applied' && !visible.has(value)) yield `${value} is not stored`
  for (const [transaction, writes] of Map.groupBy(
    operations.writes,
    (write) => write.transaction,
  )) {
    const stored = writes.filter(({ value }) => visible.has(value))
    if (transaction !== undefined && stored.length > 0 && stored.length < writes.length)
      yield `the transaction of ${stored[0]?.value} is partly visible`
  }
  for (const [partition, { input, output, commits }] of partitions.entries()) {
    const last = input.at(-1)?.offset ?? -1n
    const committed = commits.at(-1)?.offset ?? 0n
    if (committed <= last)
      yield `partition ${partition} is committed to ${committed} of ${last + 1n}`
    if (isTransforming && output.length < input.length)
      yield `partition ${partition} has ${output.length} outputs for ${input.length} inputs`
  }
}

function checkWrites(writes: readonly Write[], { input }: StoredPartition): void {
  const offsets = new Map<string, bigint>()
  for (const { value, offset } of input) {
    checkInvariant(!offsets.has(value), 'a record is stored once', () => value)
    offsets.set(value, offset)
  }
  const lastOffsets = new Map<string, bigint>()
  for (const { writer, value, outcome, offset: acknowledged } of writes) {
    const offset = offsets.get(value)
    if (offset === undefined) continue
    const detail = () => `${value} is at ${offset}; ${outcome}, acknowledged at ${acknowledged}`
    checkInvariant(outcome !== 'not-applied', 'a rejected record is never visible', detail)
    checkInvariant(offset === (acknowledged ?? offset), 'a record is at its offset', detail)
    // The request of a send that timed out may arrive after later ones.
    if (outcome === 'unknown') continue
    const isInOrder = offset > (lastOffsets.get(writer) ?? -1n)
    checkInvariant(isInOrder, 'records are stored in call order', detail)
    lastOffsets.set(writer, offset)
  }
}

function checkTenure(
  operations: OperationLog,
  tenure: Tenure,
  { input, commits }: StoredPartition,
): void {
  const { member, order, startOffset, startMs, handlings, end } = tenure
  checkInvariant(
    startOffset === 0n || commits.some(({ offset }) => offset === startOffset),
    'a partition starts at a committed offset',
    () => describe(tenure),
  )
  checkInvariant(
    end?.kind !== 'lost' || operations.isDisturbed(member, end.atMs),
    'a partition is lost only after a fault or a stuck handler',
    () => describe(tenure),
  )
  checkInvariant(
    end?.kind !== 'revoked' ||
      handlings.every(({ endMs = Infinity }) => endMs <= end.atMs) ||
      operations.isDisturbed(member, startMs, end.atMs),
    'a revocation waits for the running handlers',
    () => describe(tenure),
  )
  const orderingKeyOf = ({ key }: { key: string }) => (order === 'key' ? key : '')
  const records = Map.groupBy(
    input.filter(({ offset }) => offset >= startOffset),
    orderingKeyOf,
  )
  for (const [key, calls] of Map.groupBy(handlings, orderingKeyOf))
    checkOrder(tenure, calls, records.get(key) ?? [])
}

/** The calls of one partition or key must follow the log, one at a time. */
function checkOrder(
  tenure: Tenure,
  calls: readonly Handling[],
  records: readonly VisibleRecord[],
): void {
  let next = 0
  let previousEndMs = 0
  for (const { offset, value, startMs, endMs = Infinity, hasFailed } of calls) {
    const detail = () =>
      `${describe(tenure)} got ${value} at offset ${offset} at ${startMs} ms, expected offset ${records[next]?.offset}`
    const index = records.findIndex((record) => record.offset === offset && record.value === value)
    checkInvariant(index >= 0, 'only committed records are delivered', detail)
    // An aborted transaction rewinds.
    const isInOrder = tenure.order === 'transaction' ? index <= next : index === next
    checkInvariant(isInOrder, 'an owner gets each record once and in order', detail)
    checkInvariant(startMs >= previousEndMs, 'ordered records are handled one at a time', detail)
    next = hasFailed ? index : index + 1
    previousEndMs = endMs
  }
}

/** Without a fault, a partition has one owner, which continues exactly where the last one ended. */
function checkHandovers(operations: OperationLog, tenures: readonly Tenure[]): void {
  for (const [index, earlier] of tenures.entries()) {
    const { member, end, handlings } = earlier
    const last = handlings.findLast(isProcessed)
    for (const later of tenures.slice(index + 1)) {
      const detail = () => `${describe(earlier)}, then ${describe(later)}`
      const isExcused = (fromMs: number, toMs: number) =>
        [member, later.member].some((name) => operations.isDisturbed(name, fromMs, toMs))
      checkInvariant(
        (end !== undefined && end.atMs <= later.startMs) || isExcused(later.startMs, later.startMs),
        'a partition has one owner',
        detail,
      )
      if (end === undefined || end.kind === 'lost' || end.kind === 'crashed') continue
      // Keys complete out of order, and a commit covers only a prefix of the partition.
      if (last === undefined || earlier.order === 'key') continue
      checkInvariant(
        later.startOffset > last.offset ||
          isExcused(last.startMs, end.atMs + timeouts.retryMs) ||
          isExcused(later.startMs, later.startMs),
        'records are repeated only after a fault',
        () => `${detail()}, although offset ${last.offset} was processed`,
      )
    }
  }
}

function checkCommits(
  partition: number,
  tenures: readonly Tenure[],
  { input, commits }: StoredPartition,
): void {
  const processedAtMs = new Map<bigint, number>()
  for (const { offset, endMs } of tenures.flatMap(({ handlings }) => handlings.filter(isProcessed)))
    processedAtMs.set(offset, Math.min(endMs, processedAtMs.get(offset) ?? endMs))
  let previous = 0n
  for (const { offset, atMs } of commits) {
    const detail = () => `partition ${partition} from ${previous} to ${offset} at ${atMs} ms`
    checkInvariant(offset >= previous, 'a commit never rewinds', detail)
    const skipped = input.find(
      (record) =>
        record.offset < offset && (processedAtMs.get(record.offset) ?? Infinity) >= atMs + 1,
    )
    checkInvariant(
      skipped === undefined,
      'a commit covers only processed records',
      () => `${detail()} passes offset ${skipped?.offset}`,
    )
    previous = offset
  }
}

function checkOutput(partition: number, { input, output }: StoredPartition): void {
  for (const [index, { value, offset }] of output.entries()) {
    const expected = input[index]?.value
    checkInvariant(
      value === expected,
      'each record is transformed exactly once and in order',
      () => `output ${partition} has ${value} at offset ${offset}, expected ${expected}`,
    )
  }
}

function isProcessed(handling: Handling): handling is Handling & { endMs: number } {
  return handling.endMs !== undefined && handling.hasFailed !== true
}

function describe({ member, partition, startOffset, startMs, end }: Tenure): string {
  const ending = end === undefined ? '' : `, ${end.kind} at ${Math.round(end.atMs)} ms`
  return `${member} (partition ${partition} from offset ${startOffset} at ${Math.round(startMs)} ms${ending})`
}
