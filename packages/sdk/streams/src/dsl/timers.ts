/**
 * Runs processors that act when event time passes a deadline, for the operators of SQL.
 *
 * A timer is due once the watermark, less a grace period, has passed its time. Timers are kept in a
 * state store, so they survive a restart. One timer can cause more work than fits in a transaction,
 * such as emitting a window with a million keys. The processor then returns a cursor. The task runs
 * the work in small steps, and saves the cursor with each commit.
 *
 * Invariant: a processor's unfinished work ends before its next timer or record begins, so it never
 * has two cursors, and nothing changes the state that a cursor points into.
 *
 * For example, timers are set for 10 and 20, there is no grace period, and a record advances the
 * watermark to 25. Timer 10 fires and returns a cursor. If the task commits now, it saves the
 * cursor together with the waiting record. Afterward, even on another instance, it finishes the
 * cursor's work, fires timer 20, and only then processes the record.
 */
import { assert } from '@naru/base'
import type { Serde } from '@naru/client'
import type { NodeContext } from '../processor/node-context.ts'
import type { OperatorTime } from '../processor/node-time.ts'
import type { Step } from '../processor/step-runner.ts'
import type { Binary } from '../state/binary.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { Processor, ProcessorContext, StreamRecord } from '../topology/processor-api.ts'
import { KStream } from './fluent.ts'
import { binaryStore, continuationOf, derive, flow, type Operator } from './graph-builder.ts'
import type { Serdes } from './options.ts'
import { RecordCodec } from './record-codec.ts'
import { apply } from './stateless.ts'
import { TimerQueue } from './timer-queue.ts'

export interface TimerContext<K, V>
  extends Pick<
    ProcessorContext<K, V>,
    'forward' | 'getStore' | 'schedule' | 'streamTime' | 'wallClockTime'
  > {
  /** Undefined if no watermark reaches the processor. */
  readonly watermark: number | undefined
  /** The watermark, less the grace period. All earlier timers fire before the next record. */
  readonly closeTime: number
  /** Calls `onTimer` once `closeTime` exceeds `time`. Setting a timer twice has no effect. */
  setTimer(time: number, id: Binary): void
  deleteTimer(time: number, id: Binary): void
  /**
   * Sets a timer that passes a record, which has the serdes of the input, to `onPostponed` at its
   * timestamp. Records with the same timestamp keep their order.
   */
  postpone(record: StreamRecord): void
  countLate(timestamp: number): void
  /** Whether a timestamp is ahead of the clock, so that it does not advance time. */
  isEarly(timestamp: number): boolean
  /** Raises the task's stream time to the timestamp of a postponed record that is now due. */
  advanceStreamTime(timestamp: number): void
  /** Forwards a record in a step of its own, so that its failure leaves the state as it is. */
  release(record: StreamRecord<K, V>): void
}

/**
 * For work that grows with the state, `process` and `onTimer` return a `Cursor`, which must be
 * plain JSON. That work is finished before the next timer or record, in any number of commits.
 */
export interface TimerProcessor<K, V, Cursor> {
  process(record: StreamRecord<K, V>): Cursor | undefined
  onTimer?(time: number, id: Binary): Cursor | undefined
  /** A failure is attributed to the input record that led to `postpone`. */
  onPostponed?(record: StreamRecord<K, V>): void
  /**
   * Yields the actions that remain at `cursor`. The iterator must move the cursor past each action
   * before yielding it. Only the actions may write state, because the iterator is not rolled back.
   */
  resume?(cursor: Cursor): Iterable<() => void>
}

export type TimerSupplier<K, V, K2, V2, Cursor = never> = (
  context: TimerContext<K2, V2>,
) => TimerProcessor<K, V, Cursor>

/** All serdes must be synchronous. */
export interface TimerOptions<K, V> {
  readonly name: string
  readonly stores: readonly StoreDefinition[]
  readonly graceMs: number
  /**
   * Set if the processor only reorders records, and never drops one as late. Its timers then need
   * not wait for the records that operators upstream delay.
   */
  readonly onlySorts?: boolean
  /** How much later than its timer the timestamp of a result is. Undefined without timers. */
  readonly resultTimeMs: number | undefined
  /**
   * Whether timers follow the wall clock instead of event time. `closeTime` still never goes back.
   * Timers fire up to a second late, and the operators downstream get no watermark.
   */
  readonly usesWallClock?: boolean
  /** The serdes that store a record while it waits. Default: those of the stream. */
  readonly input?: Serdes
  /** The serdes that encode a result for the dead-letter topic, if it fails downstream. */
  readonly keySerde: Serde<NonNullable<K>>
  readonly valueSerde: Serde<NonNullable<V>>
}

/** What is left to do, in this order: `work`, the timers that are due, and `record`. */
interface Backlog<Cursor, R> {
  work?: Cursor | undefined
  record?: R | undefined
}

type SavedRecord = [data: Binary, timestamp: number]

/** Like `processValues`, with timers. */
export function processWithTimers<K, V, K2, V2, Cursor>(
  stream: KStream<K, V>,
  supplier: TimerSupplier<K, V, K2, V2, Cursor>,
  options: TimerOptions<K2, V2>,
): KStream<K2, V2> {
  const { name, graceMs, resultTimeMs } = options
  const { graph } = stream[flow]
  const input = graph.serdes(options.input, stream[flow])
  const operator: Operator<K, V> = (context) => withTimers(context, supplier, options, input)
  const delayMs = resultTimeMs === undefined ? 0 : graceMs + 1 - resultTimeMs
  const timing = options.usesWallClock
    ? { keepsTimestamps: false }
    : ({ order: 'events', delayMs, onlySorts: options.onlySorts } as const)
  const result = apply(
    stream[flow],
    { kind: name, changes: 'value', operator, timing },
    { name, stores: [...options.stores, binaryStore(`${name}-timers`, {})] },
  )
  graph.topology.copartition([result.node])
  return new KStream(result)
}

function withTimers<K, V, K2, V2, Cursor>(
  context: NodeContext,
  supplier: TimerSupplier<K, V, K2, V2, Cursor>,
  options: TimerOptions<K2, V2>,
  input: Record<keyof Serdes, Serde<unknown>>,
): Processor<K, V> {
  const { name } = options
  const graceMs = options.graceMs - (options.onlySorts ? (context.time?.delayMs ?? 0) : 0)
  const { runner } = context.task
  const store = context.typedStore<Binary, Binary>(`${name}-timers`)
  const timers = new TimerQueue(store, context)
  const time = options.usesWallClock ? wallClockOf(context, name) : context.operatorTime(name)
  const records = new RecordCodec<K, V>(context, input)
  if (options.onlySorts) context.task.sortingTimes.push(() => timers.findEarliest())
  const processor = supplier({
    forward: (record) => context.forward(record),
    get streamTime() {
      return context.streamTime
    },
    getStore: (store) => context.getStore(store),
    schedule: (schedule, punctuator) => context.schedule(schedule, punctuator),
    get wallClockTime() {
      return context.wallClockTime
    },
    get watermark() {
      return context.watermark
    },
    isEarly: (timestamp) => context.task.futureLimit.isEarly(timestamp),
    advanceStreamTime(timestamp) {
      context.task.streamTime = Math.max(context.task.streamTime, timestamp)
    },
    get closeTime() {
      return time.now - graceMs
    },
    setTimer: (due, id) => timers.set(due, id),
    deleteTimer: (due, id) => timers.delete(due, id),
    postpone: (record) => timers.append(record.timestamp, records.encode(record)),
    countLate: (timestamp) => context.countLate(timestamp, time.now - graceMs),
    release: (record) => runner.defer([resultStep(context, record, options)]),
  })
  function* steps(backlog: Backlog<Cursor, StreamRecord<K, V>>, origin: Step): Iterable<Step> {
    const begin = (work: Cursor | undefined) => {
      assert(backlog.work === undefined, 'A processor must finish its work before it begins more')
      backlog.work = work
      runner.onRollback(() => {
        backlog.work = undefined
      })
    }
    for (;;) {
      const { work, record } = backlog
      for (const action of (work !== undefined && processor.resume?.(work)) || [])
        yield continuationOf(origin, action)
      backlog.work = undefined
      const timer = timers.firstBefore(time.now - graceMs)
      const due = timers.earliest
      time.markReleased(due + graceMs + 1)
      if (timer?.data !== undefined) {
        // A failing step is rolled back. Deleting inside it would restore the skipped record.
        timers.delete(due, timer.id)
        yield records.stepOf(timer.data, due, (postponed) => processor.onPostponed?.(postponed))
      } else if (timer !== undefined) {
        const run = () => {
          timers.delete(due, timer.id)
          begin(processor.onTimer?.(due, timer.id))
        }
        yield { position: origin.position, timestamp: due, run }
      } else if (record !== undefined) {
        backlog.record = undefined
        yield continuationOf(origin, () => begin(processor.process(record)))
      } else return
    }
  }
  const jobs = context.resumable(store, { steps, ...backlogCodec<K, V, Cursor>(records) })
  time.holdResults(context.time, (position) => {
    const timestamp = time.now
    // No record caused the work, so the dead letter of a failure is empty.
    const payload = () => ({ key: null, value: null, timestamp, headers: [] })
    if (timers.earliest >= timestamp - graceMs) time.markReleased(timestamp)
    else jobs.add({}, { position, timestamp, payload, run() {} })
  })
  return {
    process(record) {
      const now = time.observe(record.timestamp)
      if (jobs.size > 0 || timers.earliest < now - graceMs) return jobs.add({ record })
      time.markReleased(now)
      const work = processor.process(record)
      if (work !== undefined) jobs.add({ work })
    },
  }
}

function backlogCodec<K, V, Cursor>(records: RecordCodec<K, V>) {
  type Loaded = Backlog<Cursor, StreamRecord<K, V>>
  return {
    save: ({ work, record }: Loaded): Backlog<Cursor, SavedRecord> => ({
      work,
      record: record && [records.encode(record), record.timestamp],
    }),
    load: ({ work, record }: Backlog<Cursor, SavedRecord>): Loaded => ({
      work,
      record: record && records.decode(...record),
    }),
  }
}

export type OrderedSupplier<K, V, K2, V2> = (context: TimerContext<K2, V2>) => {
  process(record: StreamRecord<K, V>): void
}

/**
 * Gives a processor its records, and those that it postpones, in the order of their timestamps. A
 * record that arrives after the grace period is late.
 */
export function inTimeOrder<K, V, K2, V2>(
  supplier: OrderedSupplier<K, V, K2, V2>,
): TimerSupplier<K, V, K2, V2> {
  return (context) => {
    const processor = supplier(context)
    return {
      process(record) {
        if (record.timestamp < context.closeTime) context.countLate(record.timestamp)
        else context.postpone(record)
        return undefined
      },
      onPostponed: (record) => processor.process(record),
    }
  }
}

/**
 * Sorts a stream whose writers do not emit it in time order. Each record waits until the input's
 * event time, which stays behind the slowest writer, reaches its timestamp. No record is dropped:
 * one that is already behind that time, or is ahead of the wall clock, is forwarded at once.
 */
export function sortedByTime<K, V>(
  stream: KStream<K, V>,
  options: Pick<TimerOptions<K, V>, 'name' | 'keySerde' | 'valueSerde'>,
): KStream<K, V> {
  const supplier: TimerSupplier<K, V, K, V> = (context) => {
    const onPostponed = (record: StreamRecord<K, V>) => {
      context.advanceStreamTime(record.timestamp)
      context.forward(record)
    }
    return {
      process(record) {
        if (record.timestamp < context.closeTime) onPostponed(record)
        else if (context.isEarly(record.timestamp)) context.forward(record)
        else context.postpone(record)
        return undefined
      },
      onPostponed,
    }
  }
  // A grace period of -1 fires a timer when time reaches it, rather than when time passes it.
  const timing = { graceMs: -1, resultTimeMs: 0, onlySorts: true }
  return processWithTimers(stream, supplier, { ...options, ...timing, stores: [], input: options })
}

type Clock = Pick<OperatorTime, 'now' | 'observe' | 'holdResults' | 'markReleased'>

/**
 * Wall-clock time for timers. The time is committed like a watermark, so that a task does not
 * repeat its timers after moving to a host whose clock is behind.
 */
function wallClockOf(context: NodeContext, name: string): Clock {
  const { watermarks, options } = context.task
  const reached = watermarks.named(name)
  const topic = options.subtopology.sourceTopics[0] as string
  /** A result that fails is attributed to the last record. */
  let position: Step['position'] = { topic, partition: options.partition, offset: 0n }
  return {
    get now() {
      return reached.time
    },
    observe() {
      position = context.recordMetadata
      return reached.advance(context.wallClockTime)
    },
    holdResults(_node, release) {
      context.schedule({ type: 'wallClock', intervalMs: 1000 }, () => {
        const before = reached.time
        reached.advance(context.wallClockTime)
        release(position, before)
      })
    },
    markReleased() {},
  }
}

function resultStep<K, V>(
  context: NodeContext,
  record: StreamRecord<K, V>,
  { name: topic, keySerde, valueSerde }: TimerOptions<K, V>,
): Step {
  const { key, value, timestamp } = record
  const payload = () => ({
    key: key ? (keySerde.serialize(key, { topic, isKey: true }) as Buffer) : null,
    value: value ? (valueSerde.serialize(value, { topic, isKey: false }) as Buffer) : null,
    timestamp,
    headers: [],
  })
  const run = () => context.emit(record)
  return { position: context.recordMetadata, timestamp, payload, isResult: true, run }
}

/** Gives each record a timestamp that is at most `delayMs` before its own, and keeps watermarks. */
export function retime<K, V>(
  stream: KStream<K, V>,
  timeOf: (value: V, timestamp: number) => number,
  delayMs: number,
): KStream<K, V> {
  const operator: Operator<K, V> = (context) => ({
    process: (record) =>
      context.forward(
        derive(record, record.key, record.value, timeOf(record.value, record.timestamp)),
      ),
  })
  const transform = { kind: 'retime', changes: 'nothing', operator, timing: { delayMs } } as const
  return new KStream(apply(stream[flow], transform))
}
