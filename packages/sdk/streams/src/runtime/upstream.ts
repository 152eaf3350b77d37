/**
 * Follows the *upstream* applications, which write the input topics of this one, through their
 * committed offsets. Those show two things (docs/internals/WATERMARKS.md):
 *
 * - How far is their event time? The direct writers of a topic publish that in the metadata.
 * - Do they have a backlog? A topic looks idle while its writer is merely behind. A task that wants
 *   to pass such a topic, or to look up its table, begins a `Lookup`, which compares the offsets
 *   with the ends of the topics that the applications read.
 */
import { formatPartition } from '@naru/client'
import { FutureLimit } from '../processor/future-limit.ts'
import type { Lookup, TaskOptions, WriterProgress, WritersOf } from '../processor/ports.ts'
import { pendingTimeOf, versionsSinceOf } from '../processor/watermarks.ts'
import { applicationsBefore, type Commits, writerProgressOf } from '../processor/writer-progress.ts'
import type { SourceTiming } from '../topology/source-plan.ts'
import type { StreamsConfig } from './config.ts'

const warningIntervalMs = 60_000

type Committed = NonNullable<ReturnType<Commits['get']>>
/** For each application, an offset in each partition that it reads, by `formatPartition`. */
type Goals = ReadonlyMap<string, ReadonlyMap<string, bigint>>

/** What the cluster knows about an application. */
export interface ApplicationProbe {
  committed(applicationId: string): Promise<Committed>
  repartitionTopics(applicationId: string): Promise<readonly string[]>
  /** The high watermarks by partition. */
  ends(topic: string): Promise<ReadonlyMap<number, bigint>>
}

/** A lookup that waits for a backlog. */
interface Pending {
  readonly start: Lookup
  /** The first commits after its start, whose effects reach the topic before it completes. */
  first?: Commits
  goals: Goals
  /** How many goals the applications have reached. */
  steps: number
  warnAt: number
}

type Config = Pick<StreamsConfig, 'logger'> &
  Pick<TaskOptions, 'clock' | 'maxFutureMs' | 'upstream'>

export class Upstream {
  /** For each input topic that has writers, their progress at the last `poll`. */
  writers: ReadonlyMap<string, WriterProgress> = new Map()
  readonly #probe: ApplicationProbe
  readonly #sources: ReadonlyMap<string, SourceTiming>
  readonly #config: Config
  readonly #writersOf: WritersOf
  readonly #completed = new Map<string, Lookup>()
  readonly #pending = new Map<string, Pending>()
  /** The repartition topics of each application, cached until it commits for other topics. */
  readonly #manifests = new Map<string, { signature: string; topics: readonly string[] }>()

  /** @param sources The input topics whose event time this application follows. */
  constructor(probe: ApplicationProbe, sources: ReadonlyMap<string, SourceTiming>, config: Config) {
    this.#probe = probe
    this.#sources = sources
    this.#config = config
    this.#writersOf = (topic) => config.upstream?.(topic) ?? []
  }

  /** The last completed lookup of each input topic that has writers. */
  get lookups(): Map<string, Lookup> {
    const none = { requestedAt: -Infinity, wallClockTime: -Infinity }
    return new Map(
      this.#topics.map((topic) => [
        topic,
        { ...(this.#completed.get(topic) ?? none), isPending: this.#pending.has(topic) },
      ]),
    )
  }

  get #topics(): string[] {
    return [...this.#sources.keys()].filter((topic) => this.#writersOf(topic).length > 0)
  }

  /** Begins a lookup for each topic that has none pending. */
  beginLookups(start: Lookup): void {
    const warnAt = start.requestedAt + warningIntervalMs
    for (const topic of this.#topics.filter((name) => !this.#pending.has(name)))
      this.#pending.set(topic, { start, goals: new Map(), steps: 0, warnAt })
  }

  /**
   * Fetches the commits once. Returns whether `writers` or `lookups` have changed, in which case
   * the tasks need them, together with end offsets that are looked up afterward.
   */
  async poll(): Promise<boolean> {
    const pending = [...this.#pending]
    const topics = this.#topics
    const commits = await this.#commitsOf([
      ...topics.flatMap(this.#writersOf),
      ...pending.flatMap(([topic]) => applicationsBefore(this.#writersOf, topic)),
    ])
    const before = JSON.stringify([...this.writers])
    const writers = new Map(topics.map((topic) => [topic, this.#progressOf(topic, commits)]))
    const completed = await Promise.all(
      pending.map(([topic, it]) => this.#step(topic, it, commits)),
    )
    this.writers = writers
    for (const [topic, lookup] of completed.flat()) {
      this.#completed.set(topic, lookup)
      this.#pending.delete(topic)
    }
    return completed.flat().length > 0 || JSON.stringify([...writers]) !== before
  }

  /** Whether any application before a topic has unprocessed input at this moment. */
  async hasBacklog(topic: string): Promise<boolean> {
    const commits = await this.#commitsOf(applicationsBefore(this.#writersOf, topic))
    return laggards(commits, (await this.#endsOf(topic, commits)).goals).length > 0
  }

  /**
   * Completes a lookup if the applications have written all that follows from the input that they
   * had at its start. For applications without a backlog, one comparison shows that. A busy one is
   * never without lag, so it must instead reach fixed goals, one for each topic that a record can
   * pass. Reaching a goal has taken the input through at least one more topic.
   */
  async #step(topic: string, pending: Pending, commits: Commits): Promise<[string, Lookup][]> {
    const { clock, logger } = this.#config
    const applications = applicationsBefore(this.#writersOf, topic)
    const ids = applications.map(({ applicationId }) => applicationId)
    pending.first ??= commits
    const behind = laggards(commits, pending.goals).filter((id) => ids.includes(id))
    if (behind.length > 0) {
      if (clock.monotonic() < pending.warnAt) return []
      pending.warnAt += warningIntervalMs
      logger.warn('streams-waiting-for-upstream', { applicationIds: behind })
      return []
    }
    // The ends are read after the commits, so that equal offsets prove that nothing is in flight.
    const { goals, depth } = await this.#endsOf(topic, commits)
    pending.goals = goals
    if (laggards(commits, goals).length > 0 && pending.steps++ < depth) return []
    const { first, start } = pending
    let pendingTime = Infinity
    let versionsSince = this.#completed.get(topic)?.versionsSince ?? -1
    for (const { applicationId: id, writesVersions } of applications) {
      for (const { metadata } of [...(first.get(id) ?? []), ...(commits.get(id) ?? [])]) {
        pendingTime = Math.min(pendingTime, pendingTimeOf(metadata ?? ''))
        if (writesVersions) versionsSince = Math.max(versionsSince, versionsSinceOf(metadata ?? ''))
      }
    }
    const { latestTime } = this.#progressOf(topic, commits)
    const writers = { ...this.#progressOf(topic, first), latestTime }
    return [[topic, { ...start, writers, pendingTime, versionsSince }]]
  }

  #progressOf(topic: string, commits: Commits): WriterProgress {
    const source = this.#sources.get(topic) as SourceTiming
    const progress = writerProgressOf(this.#writersOf, commits, topic, source)
    // A writer may have another clock, or no limit on future timestamps.
    const { latestTime } = new FutureLimit(this.#config.clock, this.#config.maxFutureMs)
    const isEarly = progress.isAdoptable && progress.time > latestTime
    return isEarly ? { ...progress, time: latestTime } : progress
  }

  async #commitsOf(applications: ReturnType<WritersOf>): Promise<Commits> {
    const ids = [...new Set(applications.map(({ applicationId }) => applicationId))]
    const fetch = async (id: string) => [id, await this.#probe.committed(id)] as const
    return new Map(await Promise.all(ids.map(fetch)))
  }

  /** `depth` bounds the number of topics that a record passes on its way to `topic`. */
  async #endsOf(topic: string, commits: Commits): Promise<{ goals: Goals; depth: number }> {
    const goals = new Map<string, Map<string, bigint>>()
    let depth = 0
    const lookUps = applicationsBefore(this.#writersOf, topic).map(async (application) => {
      const { applicationId: id, inputTopics } = application
      const internal = await this.#repartitionTopics(id, commits.get(id) ?? [])
      const offsets = [...inputTopics, ...internal].map(async (name) =>
        [...(await this.#probe.ends(name))].map(
          ([partition, end]) => [formatPartition({ topic: name, partition }), end] as const,
        ),
      )
      goals.set(id, new Map((await Promise.all(offsets)).flat()))
      depth += 1 + internal.length
    })
    await Promise.all(lookUps)
    return { goals, depth }
  }

  async #repartitionTopics(id: string, commits: Committed) {
    const signature = [...new Set(commits.map(({ topic }) => topic))].join()
    let manifest = this.#manifests.get(id)
    if (manifest?.signature !== signature) {
      manifest = { signature, topics: await this.#probe.repartitionTopics(id) }
      this.#manifests.set(id, manifest)
    }
    return manifest.topics
  }
}

/** The applications that have yet to reach their goals. */
function laggards(commits: Commits, goals: Goals): string[] {
  return [...goals].flatMap(([id, ends]) => {
    const offsets = new Map(commits.get(id)?.map((at) => [formatPartition(at), at.offset]))
    return ends.entries().some(([name, end]) => (offsets.get(name) ?? 0n) < end) ? id : []
  })
}
