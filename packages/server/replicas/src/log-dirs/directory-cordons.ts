/**
 * The cordoned log directories of this broker (KIP-1066). `cordoned.log.dirs` names paths, but the
 * controller places replicas by directory id, so the broker reports the ids.
 */
import { type Clock, type Logger, sleep } from '@naru/base'
import { type ConfigChange, cordonedDirectories, dynamicBrokerSetting } from '@naru/metadata'
import {
  cordonKey,
  isError,
  joinBaseDir,
  type KafkaError,
  kafkaErrors,
  listOf,
  type NodeId,
} from '@naru/model'
import type { MoveDependencies } from './replica-move.ts'

const requestTimeoutMs = 5_000
const retryBackoffMs = 1_000

export interface DirectoryCordonsOptions {
  readonly nodeId: NodeId
  readonly metadata: MoveDependencies['metadata']
  /** By directory id. */
  readonly directories: ReadonlyMap<string, { readonly path: string }>
  /** `naru.base.dir` */
  readonly baseDir?: string | undefined
  /** `log.dirs`, including failed ones. */
  readonly logDirs: readonly string[]
  /** The static `cordoned.log.dirs`. */
  readonly staticCordons: readonly string[]
  readonly clock: Clock
  readonly logger: Logger
}

export class DirectoryCordons {
  readonly #options: DirectoryCordonsOptions
  #reporting: Promise<void> | undefined
  #isStopped = false

  constructor(options: DirectoryCordonsOptions) {
    this.#options = options
  }

  isCordoned(path: string): boolean {
    const { metadata, nodeId, staticCordons } = this.#options
    const dynamic = dynamicBrokerSetting(metadata.image, nodeId, cordonKey)
    const entries = dynamic === undefined ? staticCordons : listOf(dynamic)
    return entries.some((entry) => entry === '*' || this.#pathOf(entry) === path)
  }

  /**
   * Makes the paths of a cordon relative to `naru.base.dir`, so that it survives a move of that
   * directory. The list is not split first, because the directory's name may contain a comma.
   */
  normalize(change: ConfigChange): ConfigChange {
    const { baseDir } = this.#options
    if (change.name !== cordonKey || baseDir === undefined || !change.value) return change
    return { ...change, value: `,${change.value}`.replaceAll(`,${baseDir}/`, ',').slice(1) }
  }

  /** Rejects a change that cordons a path outside `log.dirs`. */
  validate({ name, operation, value }: ConfigChange): KafkaError | undefined {
    if (name !== cordonKey || (operation !== 'set' && operation !== 'append')) return undefined
    const { logDirs } = this.#options
    const unknown = listOf(value ?? '').find(
      (entry) => entry !== '*' && !logDirs.includes(this.#pathOf(entry)),
    )
    if (unknown === undefined) return undefined
    return kafkaErrors.INVALID_REQUEST.withMessage(
      `${cordonKey} must list entries of log.dirs (${logDirs.join(', ')}), got ${unknown}`,
    )
  }

  /** Resolves once the metadata has the current cordons, or cannot have them yet. */
  report(): Promise<void> {
    if (this.#reporting === undefined && this.#unreported() === undefined) return Promise.resolve()
    this.#reporting ??= this.#report()
    return this.#reporting
  }

  stop(): void {
    this.#isStopped = true
  }

  #pathOf(entry: string): string {
    return joinBaseDir(this.#options.baseDir, withoutTrailingSlash(entry))
  }

  async #report(): Promise<void> {
    const { nodeId, metadata, clock, logger } = this.#options
    for (let directories = this.#unreported(); directories; directories = this.#unreported()) {
      // The image has the epoch of a registration before the session does.
      const { brokerEpoch = -1n } = metadata.image.brokers.get(nodeId) ?? {}
      const command = {
        type: 'reportCordonedDirectories',
        nodeId,
        brokerEpoch,
        directories,
      } as const
      const result = await metadata.submit(command, requestTimeoutMs)
      if (!isError(result)) continue
      logger.warn('cordons-not-reported', { reason: result.message })
      await sleep(clock, retryBackoffMs)
    }
    this.#reporting = undefined
  }

  /** The ids of the cordoned directories, if the controller has others and can be notified. */
  #unreported(): string[] | undefined {
    const { nodeId, metadata, directories } = this.#options
    const { image } = metadata
    if (this.#isStopped || !metadata.isRegistered) return undefined
    const ids = [...directories].filter(([, { path }]) => this.isCordoned(path)).map(([id]) => id)
    if (ids.join() === cordonedDirectories(image, nodeId).join()) return undefined
    return ids
  }
}

function withoutTrailingSlash(path: string): string {
  return path.replace(/(?<=.)\/$/, '')
}
