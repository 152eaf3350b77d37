/**
 * Waits for the *upstream* applications, which write the input topics of this one. Such a topic
 * looks idle while its writer is merely behind, and a task that went on would close windows before
 * their records arrive. This file compares the committed offsets of those applications with the
 * ends of the topics that they read. See docs/internals/WATERMARKS.md.
 */
import { sleep } from '@naru/base'
import { type Client, type CommittedOffset, formatPartition } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import type { UpstreamApplication } from '../processor/ports.ts'
import { versionsSinceOf } from '../processor/watermarks.ts'
import { WriterInputs, type WriterProgress } from '../processor/writer-inputs.ts'
import type { StreamsConfig } from './config.ts'
import { ignoring } from './failures.ts'
import { readManifest, repartitionContent } from './manifest.ts'

const pollIntervalMs = 100
const warningIntervalMs = 60_000

/** An offset for each partition that an application reads, by `formatPartition`. */
type Offsets = ReadonlyMap<string, bigint>

/** What the cluster knows about an application. */
export interface ApplicationProbe {
  committed(applicationId: string): Promise<readonly CommittedOffset[]>
  repartitionTopics(applicationId: string): Promise<readonly string[]>
  /** The high watermarks by partition. */
  ends(topic: string): Promise<ReadonlyMap<number, bigint>>
}

export function applicationProbeOf(client: Client): ApplicationProbe {
  return {
    committed: (id) => client.admin.groups.offsets(id, { requireStable: false }),
    repartitionTopics: async (id) =>
      [...(await readManifest(client, id))].flatMap(([topic, { content }]) =>
        content === repartitionContent ? topic : [],
      ),
    async ends(topic) {
      // The cached metadata may lack new partitions, and with them a backlog.
      const partitions = (await client.admin.findTopic(topic))?.partitions.map((it) => it.partition)
      if (partitions === undefined) return new Map()
      const ends = client.offsets(topic, 'latest', partitions, 'read_uncommitted')
      return (await ends.catch(ignoring(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION))) ?? new Map()
    },
  }
}

/** The applications whose output reaches one topic. */
export class Upstream {
  /** The event time since which the applications have written every update of their tables. */
  versionsSince = -1
  readonly #inputs: WriterInputs
  readonly #probe: ApplicationProbe
  readonly #applications: () => readonly UpstreamApplication[]
  readonly #config: Pick<StreamsConfig, 'clock' | 'logger'>
  /** The repartition topics of each application, cached until it commits for other topics. */
  readonly #manifests = new Map<string, { signature: string; topics: readonly string[] }>()

  constructor(
    probe: ApplicationProbe,
    applications: () => readonly UpstreamApplication[],
    config: Pick<StreamsConfig, 'clock' | 'logger' | 'idleWatermarkLagMs'>,
  ) {
    this.#inputs = new WriterInputs(config.idleWatermarkLagMs)
    this.#probe = probe
    this.#applications = applications
    this.#config = config
  }

  /**
   * Waits until the applications have written all that follows from their present input. A busy
   * application is never without lag, so each round waits only for the end offsets at its start.
   * That takes the input through at least one more topic.
   */
  async drain(signal: AbortSignal): Promise<WriterProgress> {
    const { clock, logger } = this.#config
    const start = { requestedAt: clock.monotonic(), wallClockTime: clock.now() }
    let warnAt = clock.monotonic() + warningIntervalMs
    const readCommits = async () => {
      const commits = await this.#commits()
      for (const { applicationId } of this.#applications().filter((it) => it.writesVersions)) {
        for (const { metadata } of commits.get(applicationId) ?? [])
          this.versionsSince = Math.max(this.versionsSince, versionsSinceOf(metadata ?? ''))
      }
      return commits
    }
    const first = await readCommits()
    let commits = first
    for (let round = 0; ; round++) {
      // The ends are read after the commits, so that equal offsets prove that nothing is in flight.
      const { ends, depth } = await this.#ends(commits)
      let behind = laggards(commits, ends)
      if (behind.length === 0 || round >= depth) break
      while (behind.length > 0) {
        await sleep(clock, pollIntervalMs, signal)
        if (signal.aborted) return {}
        commits = await readCommits()
        behind = laggards(commits, ends)
        if (clock.monotonic() < warnAt) continue
        warnAt += warningIntervalMs
        logger.warn('streams-waiting-for-upstream', { applicationIds: behind })
      }
    }
    return this.#inputs.update(this.#applications(), [first, commits], clock.monotonic(), start)
  }

  async #commits(): Promise<Map<string, readonly CommittedOffset[]>> {
    const entries = this.#applications().map(
      async ({ applicationId: id }) => [id, await this.#probe.committed(id)] as const,
    )
    return new Map(await Promise.all(entries))
  }

  /** `depth` bounds the number of topics that a record passes. */
  async #ends(commits: ReadonlyMap<string, readonly CommittedOffset[]>) {
    const ends = new Map<string, Offsets>()
    let depth = 0
    const lookUp = async ({ applicationId: id, inputTopics }: UpstreamApplication) => {
      const internal = await this.#repartitionTopics(id, commits.get(id) ?? [])
      const offsets = [...inputTopics, ...internal].map(async (topic) =>
        [...(await this.#probe.ends(topic))].map(
          ([partition, end]) => [formatPartition({ topic, partition }), end] as const,
        ),
      )
      ends.set(id, new Map((await Promise.all(offsets)).flat()))
      depth += 1 + internal.length
    }
    await Promise.all(this.#applications().map(lookUp))
    return { ends, depth }
  }

  async #repartitionTopics(id: string, commits: readonly CommittedOffset[]) {
    const signature = [...new Set(commits.map(({ topic }) => topic))].join()
    let manifest = this.#manifests.get(id)
    if (manifest?.signature !== signature) {
      manifest = { signature, topics: await this.#probe.repartitionTopics(id) }
      this.#manifests.set(id, manifest)
    }
    return manifest.topics
  }
}

/** The applications of `commits` that have yet to reach `ends`. */
function laggards(
  commits: ReadonlyMap<string, readonly CommittedOffset[]>,
  ends: ReadonlyMap<string, Offsets>,
): string[] {
  return [...commits].flatMap(([id, committed]) => {
    const offsets: Offsets = new Map(committed.map((at) => [formatPartition(at), at.offset]))
    const isBehind = ends
      .get(id)
      ?.entries()
      .some(([name, end]) => (offsets.get(name) ?? 0n) < end)
    return isBehind ? id : []
  })
}
