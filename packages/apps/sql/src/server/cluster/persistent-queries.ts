import type { PersistentQuery } from '../../catalog/catalog.ts'
import { type Upstream, upstreamOf } from '../../catalog/upstream.ts'
import type { CommandLog } from './command-log.ts'
import { DrainExpiry } from './drains.ts'
import { removeLateTopics } from './late-topics.ts'
import { QueryRunner, type RunnerDependencies } from './query-runner.ts'

/** Keeps a runner for each query of the catalog. Streams divides the tasks among the servers. */
export class PersistentQueries implements AsyncDisposable {
  /** By query id. */
  readonly runners = new Map<string, QueryRunner>()
  /** Called after each change of the catalog. */
  readonly listeners = new Set<() => void>()
  readonly #dependencies: RunnerDependencies
  readonly #log: CommandLog
  readonly #drainExpiry: DrainExpiry
  readonly #removals = new Map<string, Promise<void>>()

  constructor(dependencies: RunnerDependencies, log: CommandLog) {
    this.#dependencies = dependencies
    this.#log = log
    this.#drainExpiry = new DrainExpiry(dependencies.context, log)
    log.onChange = () => this.#reconcile()
    this.#reconcile()
  }

  /** Resolves when a terminated query has stopped on all servers and its state is deleted. */
  async removed(queryId: string): Promise<void> {
    await this.#removals.get(queryId)
  }

  /** The applications that a persistent or a push query waits for, in the current catalog. */
  upstreamOf(query: Pick<PersistentQuery, 'id' | 'sources' | 'versionedTopics'>): Upstream {
    const { catalog, applications } = this.#log
    return upstreamOf(catalog, query, (id) => applications.get(id) as string)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#log.onChange = () => {}
    this.#drainExpiry[Symbol.dispose]()
    await Promise.all([
      ...this.runners.values().map((runner) => runner.stop()),
      ...this.#removals.values(),
    ])
  }

  #reconcile(): void {
    const { catalog, applications } = this.#log
    for (const [id, runner] of this.runners) {
      if (applications.get(id) !== runner.applicationId) this.#remove(id, runner)
    }
    for (const [id, query] of catalog.queries) {
      const runner = this.runners.get(id)
      const definitionOf = ({
        statement,
        properties,
        sources,
        sink,
        writesVersions,
        skips,
      } = query) => JSON.stringify([statement, properties, sources, sink, writesVersions, skips])
      if (runner?.query === query) continue
      // Any command for a halted query, such as RESUME, gives it another try.
      if (runner?.isHalted === false && definitionOf(runner.query) === definitionOf(query)) {
        runner.update(query)
      } else {
        this.runners.set(
          id,
          new QueryRunner(
            this.#dependencies,
            query,
            applications.get(id) as string,
            runner?.stop(),
          ),
        )
      }
    }
    for (const [id, query] of catalog.queries)
      this.runners.get(id)?.setUpstream(this.upstreamOf(query))
    this.#drainExpiry.update()
    for (const listener of this.listeners) listener()
  }

  /** Every server tries, so that the last one to stop leaves nothing behind. */
  #remove(id: string, runner: QueryRunner): void {
    this.runners.delete(id)
    const removal = runner
      .stop()
      .then(() => this.#dependencies.applications.remove(runner.applicationId))
      .then(async () => {
        if (runner.query.lateTopicName)
          await removeLateTopics(this.#dependencies.context, this.#log)
      })
      .finally(() => this.#removals.get(id) === removal && this.#removals.delete(id))
    this.#removals.set(id, removal)
  }
}
