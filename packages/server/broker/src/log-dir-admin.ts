/** Wires up the cordons of log directories and the moves of replicas between them. */
import type { MetadataRuntime } from '@naru/consensus'
import type { LogDirectory } from '@naru/log'
import { brokerSetting } from '@naru/metadata'
import { moveThrottleKey, parseThrottleRate } from '@naru/model'
import { DirectoryCordons, type Partitions, ReplicaMoves } from '@naru/replicas'
import { Throttle } from '@naru/replication'
import type { BrokerContext } from './context.ts'
import type { BrokerStorage } from './storage/broker-storage.ts'

export interface LogDirAdmin {
  readonly cordons: DirectoryCordons
  readonly moves: ReplicaMoves
  /** Reports the cordons and resumes interrupted moves. Must follow the registration. */
  start(): Promise<void>
  /** Called after the metadata image changed. */
  onMetadataChanged(): void
}

interface Dependencies {
  readonly metadata: MetadataRuntime
  readonly partitions: Partitions
  /** The log directories by id. */
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly storage: BrokerStorage
  readonly disposables: AsyncDisposableStack
}

export function createLogDirAdmin(
  { config, clock, logger, onFatal }: BrokerContext,
  { metadata, partitions, directories, storage, disposables }: Dependencies,
): LogDirAdmin {
  const { nodeId, baseDir, logDirs, cordonedLogDirs: staticCordons } = config
  const shared = { nodeId, metadata, directories, clock, logger }
  const cordons = new DirectoryCordons({ ...shared, baseDir, logDirs, staticCordons })
  const throttle = new Throttle(clock)
  const { failedPaths } = storage
  const moves = new ReplicaMoves({ ...shared, partitions, cordons, throttle, failedPaths, onFatal })
  disposables.defer(async () => {
    cordons.stop()
    await moves.stop()
    throttle.stop()
  })
  const updateRate = () =>
    throttle.setRate(parseThrottleRate(brokerSetting(metadata.image, nodeId, moveThrottleKey)))
  updateRate()
  return {
    cordons,
    moves,
    start: async () => {
      await cordons.report()
      await moves.start(partitions.uncommittedMoves)
    },
    onMetadataChanged: () => {
      updateRate()
      cordons.report().catch(onFatal)
    },
  }
}
