/**
 * Spreads large work over several commits (docs/internals/SLICES.md).
 *
 * One record can close a window of a million keys. In a single transaction, that would time out and
 * be repeated forever. An operator therefore runs such work as a job. A commit can suspend the job
 * and save its cursor in the operator's store. The part of a job between two commits is a *slice*.
 * The task takes no new input until all jobs have finished.
 */
import { type RecordPosition, TopologyError } from '../errors.ts'
import type { StateStore } from '../state/state-store.ts'
import type { NodeTime } from './node-time.ts'
import type { RecordCollector } from './ports.ts'
import type { Step, StepRunner } from './step-runner.ts'

/**
 * Jobs run at least this many steps before a full cache suspends them, and after a failed attempt
 * to save their cursors. Otherwise, every single step could cost a commit or another attempt.
 */
const minStepsPerSlice = 1000
/** With more jobs than this, a commit does not suspend them, so that the queues stay bounded. */
const maxSuspendedJobs = 1000

/** A kind of job. `C` is its cursor, and `S` the cursor's form in JSON. */
export interface Resumable<C, S = C> {
  /** Tells the kinds of jobs of one store apart. */
  readonly kind?: string
  /**
   * Yields the steps that remain at `cursor`. It must move the cursor past each step before it
   * yields that step. As for `StepRunner.defer`, it is never rolled back and must not call serdes.
   * @param origin The step that added the job. After a restart, its dead letter is empty.
   */
  steps(cursor: C, origin: Step): Iterable<Step>
  /** May call serdes. Default: the cursor itself. */
  save?(cursor: C): S
  load?(saved: S): C
}

/**
 * The jobs of an operator run in order, each right after the step that adds it, and before further
 * input. A commit suspends them to finish what is in flight upstream, so the operator can receive
 * records while `size` is positive. If those would disturb a job, it must add them as jobs too.
 */
export interface Jobs<C> {
  /** The unfinished jobs of all kinds that share the store. */
  readonly size: number
  /** Holds the node's time until the job has finished. */
  add(cursor: C, origin?: Step): void
}

interface Kind {
  readonly work: Resumable<unknown, unknown>
  readonly node: NodeTime | undefined
}

interface Job {
  readonly work: Kind['work']
  readonly cursor: unknown
  readonly origin: Step
  /** The event time at which it was added. */
  readonly time: number
  steps: Iterator<Step> | undefined
  isDone: boolean
}

interface Queue {
  readonly store: StateStore
  readonly kinds: Map<string, Kind>
  readonly jobs: Job[]
  readonly bound: () => number
  /** The index of the first asynchronous stage that may be downstream. */
  readonly firstStage: number
}

/** One line of `StateStore.pendingWork`. */
interface SavedJob {
  readonly kind: string
  readonly cursor: unknown
  readonly time: number | null
  readonly timestamp: number
  readonly position?: (Omit<RecordPosition, 'offset'> & { readonly offset: string }) | undefined
}

/** The unfinished jobs of a task. */
export class PendingWork {
  /** The steps that jobs have yielded. */
  stepCount = 0
  size = 0
  /** Whether the stores have the current cursors. */
  isSaved = false
  /**
   * Whether the last commit left unfinished jobs. The task then takes no input until a commit
   * leaves none. Store retention and downstream applications advance only at such a commit, which
   * might never happen under a steady load of large jobs.
   */
  isInterrupted = false
  /** Upstream first. */
  readonly #queues: Queue[] = []
  readonly #runner: StepRunner
  readonly #stages: readonly { readonly isFull: boolean }[]
  #sliceStart = 0
  #runsUntil = 0
  #isOverdue: (() => boolean) | undefined

  constructor(runner: StepRunner, asyncStages: readonly { readonly isFull: boolean }[]) {
    this.#runner = runner
    this.#stages = asyncStages
  }

  /** @param store Keeps the cursors, so that they are as durable as the state they refer to. */
  register<C, S>(store: StateStore, node: NodeTime | undefined, work: Resumable<C, S>): Jobs<C> {
    const queue = this.#queueOf(store)
    const { jobs, bound } = queue
    queue.kinds.set(work.kind ?? '', { work, node })
    node?.addJobBound(bound)
    return {
      get size() {
        return jobs.length
      },
      add: (cursor, origin = this.#runner.current as Step) => {
        const job = this.#enqueue(queue, work, cursor, origin, node?.timeWithout(bound) ?? Infinity)
        this.#runner.defer(this.#run(queue, job))
      },
    }
  }

  /** The steps that load the jobs of the last commit. They must run before all others. */
  restore(stores: readonly StateStore[]): Step[] {
    return stores
      .filter(({ pendingWork }) => pendingWork !== '')
      .map((store) => ({ position: undefined, timestamp: 0, run: () => this.#load(store) }))
  }

  /** Continues the last operator's jobs first, as if nothing had interrupted them. */
  resume(): boolean {
    if (this.size === 0) return false
    const queue = this.#queues.findLast((it) => it.jobs.length > 0 && this.#mayRun(it))
    if (queue === undefined) return false
    this.#runner.defer(this.#run(queue, queue.jobs.at(-1) as Job))
    return true
  }

  /** From now on, jobs are suspended as soon as `isOverdue`. */
  beginCommit(isOverdue: () => boolean): void {
    this.#isOverdue = isOverdue
    this.isSaved = false
  }

  /** Passes the cursors to the stores. If that fails, the jobs run on for a while. */
  save(collector: RecordCollector, now: number): void {
    const run = () => {
      const saved = this.#queues.map(({ jobs }) => trySave(jobs))
      const fits = ({ store }: Queue, index: number) =>
        saved[index] === '' ||
        (saved[index] !== undefined &&
          collector.rejectionOf?.(store.pendingWorkRecord(saved[index], now)) === undefined)
      this.isSaved = this.#queues.every(fits)
      if (!this.isSaved) this.#runsUntil = this.stepCount + minStepsPerSlice
      else for (const [at, { store }] of this.#queues.entries()) store.pendingWork = saved[at] ?? ''
    }
    if (this.size === 0) run()
    else this.#runner.run({ position: undefined, timestamp: 0, run })
  }

  endCommit(): void {
    this.#isOverdue = undefined
    this.isInterrupted = this.size > 0
    this.#sliceStart = this.stepCount
    this.#runsUntil = 0
  }

  #queueOf(store: StateStore): Queue {
    const known = this.#queues.find((queue) => queue.store === store)
    if (known !== undefined) return known
    const jobs: Job[] = []
    const bound = () => (jobs.length === 0 ? Infinity : (jobs[0] as Job).time)
    const queue = { store, kinds: new Map(), jobs, bound, firstStage: this.#stages.length }
    this.#queues.push(queue)
    return queue
  }

  #enqueue({ jobs }: Queue, work: Kind['work'], cursor: unknown, origin: Step, time: number): Job {
    const job = { work, cursor, origin, time, steps: undefined, isDone: false }
    jobs.push(job)
    this.size++
    this.#runner.onRollback(() => {
      jobs.pop()
      this.size--
    })
    return job
  }

  *#run(queue: Queue, last: Job): Iterable<Step> {
    while (!last.isDone && this.#mayRun(queue)) {
      const job = queue.jobs[0] as Job
      job.steps ??= job.work.steps(job.cursor, job.origin)[Symbol.iterator]()
      const next = job.steps.next()
      if (next.done) {
        job.isDone = true
        queue.jobs.shift()
        this.size--
      } else {
        this.stepCount++
        yield next.value
      }
    }
  }

  #mayRun({ store, firstStage }: Queue): boolean {
    for (let index = firstStage; index < this.#stages.length; index++) {
      if (this.#stages[index]?.isFull) return false
    }
    if (this.stepCount < this.#runsUntil || this.size > maxSuspendedJobs) return true
    if (store.isFull && this.stepCount >= this.#sliceStart + minStepsPerSlice) return false
    return this.#isOverdue?.() !== true
  }

  #load(store: StateStore): void {
    const queue = this.#queueOf(store)
    this.isInterrupted = true
    for (const line of store.pendingWork.trimEnd().split('\n')) {
      const saved: SavedJob = JSON.parse(line)
      const { work, node } = queue.kinds.get(saved.kind) ?? {}
      if (work === undefined) {
        throw new TopologyError(
          `Store ${store.definition.name} has unfinished work of an operator that the topology no longer has. Run the previous topology until its lag is 0`,
        )
      }
      const cursor = work.load ? work.load(saved.cursor) : saved.cursor
      this.#enqueue(queue, work, cursor, originOf(saved), saved.time ?? Infinity)
      if (saved.time !== null) node?.resumeAt(saved.time)
    }
  }
}

/** Undefined if a serde fails. The job then meets that failure itself, under the error policy. */
function trySave(jobs: readonly Job[]): string | undefined {
  const lineOf = ({ work, cursor, origin: { position, timestamp }, time }: Job) => {
    const saved: SavedJob = {
      kind: work.kind ?? '',
      cursor: work.save ? work.save(cursor) : cursor,
      time: time === Infinity ? null : time,
      timestamp,
      position: position && { ...position, offset: String(position.offset) },
    }
    return `${JSON.stringify(saved)}\n`
  }
  try {
    return jobs.map(lineOf).join('')
  } catch {
    return undefined
  }
}

function originOf({ position, timestamp }: SavedJob): Step {
  return {
    position: position && { ...position, offset: BigInt(position.offset) },
    timestamp,
    payload: () => ({ key: null, value: null, timestamp, headers: [] }),
    run() {},
  }
}
