import {
  BlockedError,
  type ConnectError,
  DataError,
  type SinkRecord,
  type SourceTableState,
} from '@naru/connect-api'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import {
  initialState,
  type PartitionEvent,
  type PartitionState,
  pausedAt,
  statusOf,
  transition,
} from './table-recovery.ts'

const table = { server: 's', table: 't' }
const noData = { schema: null, value: null }
const recordAt = (offset: number): SinkRecord => ({
  topic: 't',
  originalTopic: 't',
  partition: 0,
  offset: BigInt(offset),
  key: noData,
  value: noData,
})

interface Entry {
  readonly version: number
  readonly baseline: number
  isRejected: boolean
  isStored?: boolean
}

/** A source, one partition and a sink. The sink knows the machine only by its effects. */
class Model {
  readonly log: Entry[] = []
  origin: SourceTableState = {
    ...table,
    topic: 't',
    version: 1,
    baseline: 0,
    reloaded: 0,
    isLoading: false,
    isDropped: false,
    canReload: true,
  }
  state: PartitionState = initialState
  isLocked = false
  nowMs = 0
  #logStart = 0
  #next = 0
  #position = 0
  #isPaused = false
  #pausedMs = 0
  #isRequested = false
  /** The error of the last delivery, until a record is stored or skipped. */
  #error: ConnectError | undefined
  /** The records that must be stored before the table may be shown as following. */
  #owed = 0
  #lateCheck: PartitionEvent | undefined

  write(isRejected = false): void {
    const { version, baseline } = this.origin
    this.log.push({ version, baseline, isRejected })
  }

  beginReload(isBaseline: boolean): void {
    const version = this.origin.version + 1
    const baseline = isBaseline ? version : this.origin.baseline
    this.origin = { ...this.origin, version, baseline, reloaded: version, isLoading: true }
    this.#isRequested &&= !isBaseline
  }

  /** Ends a reload, or begins one that the sink has requested. */
  runSource(): void {
    if (this.origin.isLoading)
      this.origin = { ...this.origin, version: this.origin.version + 1, isLoading: false }
    else if (this.#isRequested) this.beginReload(true)
  }

  expire(): void {
    this.#logStart = this.log.length
  }

  restart(): void {
    this.state = initialState
    this.#next = this.#position
    this.#isPaused = false
    this.#error = undefined
    this.#owed = this.log.length
  }

  deliver(): void {
    if (this.#isPaused) return
    if (this.#next < this.#logStart) {
      this.#lose()
      return
    }
    const entry = this.log[this.#next]
    if (entry === undefined) return
    const record = recordAt(this.#next++)
    this.#error = undefined
    if (this.isLocked) this.#error = new BlockedError('locked')
    else if (entry.isRejected) this.#error = new DataError('rejected')
    if (this.#error !== undefined) {
      const failure = { ...table, error: this.#error, record, offset: record.offset }
      this.#send({ type: 'failed', failure })
      expect(this.#isPaused).toBe(true)
      return
    }
    entry.isStored = true
    this.#position = this.#next
    this.#send({ type: 'stored', offset: BigInt(this.#position) })
  }

  measure(): void {
    const { version, isLoading } = this.origin
    const [position, end] = [BigInt(this.#position), BigInt(this.log.length)]
    this.#send({ type: 'measured', position, end, version, isLoading })
    const earlier = this.log.findLastIndex((entry) => entry.version < version) + 1
    if (this.status === 'FOLLOWING') {
      expect(isLoading).toBe(false)
      expect(this.#position).toBeGreaterThanOrEqual(earlier)
    }
  }

  /** A late check arrives after whatever happens until the next one. */
  check(isLate = false): void {
    if (this.#lateCheck !== undefined) this.#send(this.#lateCheck)
    this.#lateCheck = undefined
    const stop = pausedAt(this.state)
    if (stop === undefined || this.nowMs < stop.checkDueMs) return
    const { ahead } = stop
    const reads = this.state.name === 'set-aside'
    if (reads && this.#logStart > ahead.checkedOffset) {
      this.#lose()
      return
    }
    for (; reads && ahead.position < this.log.length; ahead.position++) {
      const offset = Number(ahead.position)
      ahead.observe(recordAt(offset), { ...table, ...(this.log[offset] as Entry) })
    }
    ahead.checkedOffset = ahead.position
    const recovery = reads ? ahead.decide(this.origin) : undefined
    this.#isRequested ||= recovery?.action === 'request'
    const event = { type: 'checked', stop, recovery, isGone: false } as const
    if (isLate) this.#lateCheck = event
    else this.#send(event)
  }

  get status() {
    return statusOf(this.state, this.nowMs).state
  }

  get hasCaughtUp(): boolean {
    return this.#position === this.log.length
  }

  checkInvariants(): void {
    const passed = this.log.slice(0, this.#position)
    const isReplaced = ({ version }: Entry) => version < this.origin.baseline
    expect(passed.filter((entry) => !entry.isStored && !isReplaced(entry))).toEqual([])
    expect(['waiting', 'set-aside'].includes(this.state.name)).toBe(this.#isPaused)
    expect(this.status === 'WAITING').toBe(this.#error instanceof BlockedError)
    if (this.#error instanceof DataError) expect(this.status).toBe('SET_ASIDE')
    if (this.status !== 'FOLLOWING') return
    expect(this.#isPaused).toBe(false)
    expect(this.#position).toBeGreaterThanOrEqual(this.#owed)
  }

  #lose(): void {
    this.#error = undefined
    this.#send({ type: 'lost', offset: BigInt(this.#logStart), error: new DataError('deleted') })
  }

  #send(event: PartitionEvent): void {
    const { state, effect } = transition(Object.freeze(this.state), event, this.nowMs)
    this.state = state
    if (effect === undefined) return
    this.#isPaused = effect.type === 'pause'
    if (effect.type === 'pause') {
      this.#pausedMs = this.nowMs
      return
    }
    this.#next = Number(effect.offset)
    if (effect.type === 'retry') expect(this.nowMs - this.#pausedMs).toBeGreaterThanOrEqual(1000)
    else this.#error = undefined
    if (effect.type === 'skip') this.#position = this.#next
  }
}

const steps = {
  write: (model: Model) => model.write(),
  'write a bad row': (model: Model) => model.write(true),
  reload: (model: Model) => model.beginReload(false),
  replace: (model: Model) => model.beginReload(true),
  'run the source': (model: Model) => model.runSource(),
  'toggle the lock': (model: Model) => void Object.assign(model, { isLocked: !model.isLocked }),
  expire: (model: Model) => model.expire(),
  restart: (model: Model) => model.restart(),
  deliver: (model: Model) => model.deliver(),
  measure: (model: Model) => model.measure(),
  check: (model: Model) => model.check(),
  'check late': (model: Model) => model.check(true),
  wait: (model: Model) => void Object.assign(model, { nowMs: model.nowMs + 700 }),
}
const names = Object.keys(steps) as (keyof typeof steps)[]
const frequent = ['write', 'deliver', 'deliver', 'deliver', 'check', 'wait', 'wait'] as const
const histories = fc.array(fc.constantFrom(...names, ...frequent), { maxLength: 80, size: 'max' })

function run(history: readonly (keyof typeof steps)[]): Model {
  const model = new Model()
  for (const name of history) {
    steps[name](model)
    model.checkInvariants()
  }
  return model
}

/** Runs the source and the sink without further faults, for at most a bounded number of rounds. */
function settle(model: Model): void {
  model.isLocked = false
  // A reload of a real table ends with a record.
  for (let round = 0; round < 200; round++) {
    const wasLoading = model.origin.isLoading
    model.runSource()
    if (wasLoading) model.write()
    model.nowMs += 30_000
    model.check()
    model.deliver()
    model.measure()
    model.checkInvariants()
    if (model.status === 'FOLLOWING' && model.hasCaughtUp) return
  }
  expect.fail(`The partition is still ${model.state.name}`)
}

it('loses no record, shows a true state, and follows again once the target accepts all rows', async () => {
  const property = fc.property(histories, (history) => {
    const model = run(history)
    for (const entry of model.log) entry.isRejected = false
    settle(model)
  })
  await fc.assert(property, { numRuns: 300 })
})

it('gets past rejected records after any later reload', async () => {
  const property = fc.property(histories, fc.boolean(), (history, isBaseline) => {
    const model = run(history)
    model.beginReload(isBaseline)
    model.write()
    settle(model)
  })
  await fc.assert(property, { numRuns: 300 })
})

it('a busy table follows although its lag is never 0', () => {
  const model = new Model()
  for (let round = 0; round < 2; round++) {
    model.write()
    model.measure()
    model.deliver()
  }
  expect(model.status).toBe('FOLLOWING')
})
