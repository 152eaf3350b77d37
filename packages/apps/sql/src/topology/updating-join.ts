/**
 * Builds a many-to-many join whose result is a table. Both sides are stored by join key. When a row
 * changes, its result with each row of the other side is updated or deleted. A row of a stream is
 * deleted after the TTL. A side is *preserved* if an outer join also shows its rows that have no
 * match.
 *
 * One change can have any number of results, so they are emitted in steps, between which the task
 * can pause. A `Cursor` records how far that has got.
 */
import type { KeyValueStore } from '@naru/streams'
import {
  checkedOrder,
  processWithTimers,
  type TimerContext,
  type TimerSupplier,
} from '@naru/streams/internal'
import type { Typed } from '../analyzer/typed.ts'
import { compile } from '../expressions/compile.ts'
import { internalSerde } from '../formats/internal.ts'
import type { Key } from '../formats/row-serde.ts'
import type { Step, UpdatingJoinStep } from '../plan/steps.ts'
import { graceOf } from '../plan/watermarks.ts'
import { valuesEqual } from '../types/compare.ts'
import { BIGINT, INTEGER, STRING } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { groupChanges } from './groups.ts'
import { allColumns, rowDecoder, rowEncoder, rowStore, rowType, typesOf } from './row-stores.ts'
import { type BuildContext, type Stream, stateSerdes, type Table } from './runtime.ts'

type Task = TimerContext<Key | null, Row | null>
type Index = 0 | 1

/** A row of one side. `id` is its encoded key, or in a stream its encoded number. */
interface Member {
  readonly side: Index
  readonly id: string
  /** Null if it is being deleted. */
  readonly row: Row | null
}

/** The join key that a change is in, and the timestamp of its results. */
interface Cause {
  readonly key: Row
  readonly group: string
  readonly timestamp: number
}

/** A change of a row whose results are being emitted. */
interface Cursor extends Omit<Cause, 'key'>, Omit<Member, 'row'> {
  readonly existed: boolean
  /** Whether the result table currently has this row as unmatched, padded with NULLs. */
  isShownAlone: boolean
  /** The id at which the scan of the other side continues. */
  from: string
  isDone: boolean
}

/** A `Change` of either side. */
type Tagged = readonly [side: Index, id: string | null, left: Row | null, right: Row | null]

const encodeNumber = rowEncoder([BIGINT])
/**
 * The key in the counts store of the last number given to a stream's row. No other key is empty.
 */
const sequenceId = ''

function sideOf(step: UpdatingJoinStep, index: Index) {
  const input = index === 0 ? step.left : step.right
  const { keys, positions } = step.sides[index]
  const name = `${step.name}-${index === 0 ? 'left' : 'right'}`
  const decode = rowDecoder(input.isTable ? input.key.columns.map(({ type }) => type) : [BIGINT])
  return {
    input,
    name,
    keys,
    isPreserved: step.type === 'OUTER' || step.type === (index === 0 ? 'LEFT' : 'RIGHT'),
    /** By join key and id. */
    rows: rowStore(`${name}-rows`, input.types, { isOrdered: true }),
    missingRow: input.types.map(() => null) as Row,
    /** The side's part of the result's key. */
    keyOf(id: string | undefined): Row {
      const key = id === undefined ? [] : decode(id)
      return positions.map((position) => key[position] ?? null)
    },
  }
}

type Side = ReturnType<typeof sideOf>

export function buildUpdatingJoin(
  step: UpdatingJoinStep,
  build: (input: Step) => Stream | Table,
  context: BuildContext,
): Table {
  const { name, ttlMs } = step
  const sides = [sideOf(step, 0), sideOf(step, 1)] as const
  const counts = rowStore(`${name}-counts`, [BIGINT])
  const pairs = rowStore(`${name}-pairs`, [INTEGER])
  const types = typesOf(sides[0].keys)
  const [groupOf, keyOf] = [rowEncoder(types), rowDecoder(types)]
  const supplier: TimerSupplier<Row, Tagged, Key | null, Row | null, Cursor> = (task) => {
    const numbers = task.getStore(counts)
    const rows = new JoinedRows(step, sides, task, numbers, task.getStore(pairs), context)
    return {
      process({ key, value: [side, id, ...both], timestamp }) {
        const [group, row] = [groupOf(key), both[side]]
        if (id !== null) return rows.change({ group, timestamp }, { side, id, row })
        const lastTime = timestamp + (ttlMs as number) - 1
        if (lastTime < task.closeTime) return void task.countLate(timestamp)
        const number = ((numbers.get(sequenceId)?.[0] as bigint | undefined) ?? 0n) + 1n
        numbers.put(sequenceId, [number])
        task.setTimer(lastTime, `${side}${number} ${group}`)
        return rows.change({ group, timestamp }, { side, id: encodeNumber([number]), row })
      },
      onTimer(timestamp, timer) {
        const space = timer.indexOf(' ')
        const [side, group] = [Number(timer[0]) as Index, timer.slice(space + 1)]
        const id = encodeNumber([BigInt(timer.slice(1, space))])
        return rows.change({ group, timestamp }, { side, id, row: null })
      },
      resume: (cursor) => rows.propagate(cursor, keyOf(cursor.group)),
    }
  }
  const changesOf = (side: Index) => {
    const { name, input, keys, isPreserved: keepsNullKeys } = sides[side]
    const values = allColumns(input, keys[0] as Typed)
    const grouping = { name, input, keys, values, keepsNullKeys, ttlMs: undefined }
    return groupChanges(grouping, build(input), context).mapValues(
      ([id, row]): Tagged => (side === 0 ? [side, id, row, null] : [side, id, null, row]),
    )
  }
  const valueSerde = internalSerde([
    INTEGER,
    STRING,
    rowType(step.left.types),
    rowType(step.right.types),
  ])
  const serdes = stateSerdes(step)
  const keySerde = internalSerde(types)
  const changes = checkedOrder(changesOf(0).merge(changesOf(1)), `${name}-group-order`, keySerde)
  return processWithTimers(changes, supplier, {
    ...serdes,
    name,
    stores: [sides[0].rows, sides[1].rows, counts, pairs],
    input: { keySerde, valueSerde },
    graceMs: graceOf(step),
    resultTimeMs: ttlMs === undefined ? undefined : 0,
  }).toTable({ ...serdes, name: `${name}-result`, immutableValues: true }) as Table
}

class JoinedRows {
  readonly #sides: readonly [Side, Side]
  readonly #task: Task
  readonly #rows: readonly [KeyValueStore<string, Row>, KeyValueStore<string, Row>]
  /** How many matches each row of a preserved side has. */
  readonly #counts: KeyValueStore<string, Row>
  /**
   * The pairs that satisfied the condition. Evaluating it again could give another result, as with
   * RANDOM(), and leave a result that is never deleted.
   */
  readonly #pairs: KeyValueStore<string, Row>
  readonly #condition: ((row: Row) => unknown) | undefined
  readonly #hasKeyFlag: boolean
  readonly #context: BuildContext

  constructor(
    { condition, hasKeyFlag }: UpdatingJoinStep,
    sides: readonly [Side, Side],
    task: Task,
    counts: KeyValueStore<string, Row>,
    pairs: KeyValueStore<string, Row>,
    context: BuildContext,
  ) {
    this.#sides = sides
    this.#task = task
    this.#rows = [task.getStore(sides[0].rows), task.getStore(sides[1].rows)]
    this.#counts = counts
    this.#pairs = pairs
    this.#condition = condition && compile(condition, context)
    this.#hasKeyFlag = hasKeyFlag
    this.#context = context
  }

  /** Inserts, updates or deletes a row. Its results follow with `propagate`. */
  change(place: Omit<Cause, 'key'>, own: Member): Cursor | undefined {
    const { side, id, row } = own
    const before = this.#rows[side].get(place.group + id)
    if (valuesEqual(before, row)) return undefined
    this.#rows[side].put(place.group + id, row)
    const existed = before !== null
    const isShownAlone =
      existed && this.#sides[side].isPreserved && this.#countOf(place, own) === 0n
    return { ...place, side, id, existed, isShownAlone, from: '', isDone: false }
  }

  /** Yields one action for each row of the other side. */
  *propagate(cursor: Cursor, key: Row): Iterable<() => void> {
    if (cursor.isDone) return
    const { group, timestamp, id, existed } = cursor
    const cause = { key, group, timestamp }
    const own = { side: cursor.side, id, row: this.#rows[cursor.side].get(group + id) }
    const side = (1 - own.side) as Index
    // NULL equals nothing. An id is JSON, so each one sorts before the upper bound.
    const others = key.includes(null)
      ? []
      : this.#rows[side].range(group + cursor.from, `${group}\xff`)
    for (const entry of others) {
      const other = { side, id: entry.key.slice(group.length), row: entry.value }
      const isShownAlone = cursor.isShownAlone && this.#countOf(cause, own) === 0n
      Object.assign(cursor, { isShownAlone, from: `${other.id}\0` })
      yield () => {
        const [wasMatch, isMatch] = this.#match(cause, own, other, existed)
        const delta = BigInt(+isMatch - +wasMatch)
        const [, otherCount] = [own, other].map((member) => this.#count(cause, member, delta))
        // The result of an unmatched row can have the same key as that of a pair. Deletions
        // therefore go first, or they would remove the result that was just written.
        if (delta > 0n && isShownAlone) this.#emit(cause, false, own)
        if (delta > 0n && otherCount === 1n) this.#emit(cause, false, other)
        if (wasMatch || isMatch) this.#emit(cause, isMatch, own, other)
        if (delta < 0n && otherCount === 0n) this.#emit(cause, true, other)
      }
    }
    cursor.isDone = true
    if (!this.#sides[own.side].isPreserved || this.#countOf(cause, own) > 0n) return
    if (own.row !== null || cursor.isShownAlone)
      yield () => this.#emit(cause, own.row !== null, own)
  }

  /** Whether two rows matched before the change of `own`, and whether they do now. */
  #match(cause: Cause, own: Member, other: Member, existed: boolean): [boolean, boolean] {
    const condition = this.#condition
    if (condition === undefined) return [existed, own.row !== null]
    const [left, right] = own.side === 0 ? [own, other] : [other, own]
    const id = cause.group + left.id + right.id
    const wasMatch = existed && this.#pairs.get(id) !== null
    const isMatch =
      own.row !== null && condition((left.row as Row).concat(right.row as Row)) === true
    if (wasMatch !== isMatch) this.#pairs.put(id, isMatch ? [1] : null)
    return [wasMatch, isMatch]
  }

  #countOf({ group }: Pick<Cause, 'group'>, { side, id }: Member): bigint {
    return (this.#counts.get(side + group + id)?.[0] as bigint | undefined) ?? 0n
  }

  /** Returns the new number of matches, if the side is preserved and the number has changed. */
  #count(cause: Cause, member: Member, delta: bigint): bigint | undefined {
    if (delta === 0n || !this.#sides[member.side].isPreserved) return undefined
    const count = this.#countOf(cause, member) + delta
    this.#counts.put(member.side + cause.group + member.id, count === 0n ? null : [count])
    return count
  }

  /** Upserts or deletes the result of a pair, or of a row without a match. */
  #emit({ key: joinKey, timestamp }: Cause, isPresent: boolean, ...members: Member[]): void {
    const [left, right] = [0, 1].map((index) => members.find(({ side }) => side === index))
    const [a, b] = this.#sides
    const rightKey = b.keyOf(right?.id)
    if (
      !this.#hasKeyFlag &&
      left === undefined &&
      a.isPreserved &&
      a.input.isTable &&
      rightKey.every((value) => value === null)
    ) {
      // An unmatched left row whose key is NULL would have the same key.
      if (isPresent)
        this.#context.onError('Its key is NULL, so it is omitted', 'a right row of a full join')
      return
    }
    const key = joinKey.concat(a.keyOf(left?.id), rightKey)
    if (this.#hasKeyFlag) key.push(left === undefined && rightKey.includes(null) ? 1 : 0)
    const value = isPresent
      ? (left?.row ?? a.missingRow).concat(right?.row ?? b.missingRow, key)
      : null
    this.#task.release({ key, value, timestamp, headers: [] })
  }
}
