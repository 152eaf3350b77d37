/** Creates the group, transaction and share coordinators. */
import { SerialQueue } from '@naru/async'
import { TimeSlicer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { type CheckpointStorage, LevelStateStore } from '@naru/coordinators'
import type { Partitions, TopicConfigs } from '@naru/replicas'
import type { ShareComponents, TransactionComponents } from './components.ts'
import type { DynamicConfig } from './config/dynamic-config.ts'
import type { BrokerContext } from './context.ts'
import { createGroups, type GroupComponents } from './groups.ts'
import { createShares } from './shares.ts'
import { metadataLogName } from './storage/directory-files.ts'
import { createTransactions } from './transactions.ts'

export type CoordinatorComponents = GroupComponents & TransactionComponents & ShareComponents

export function createCoordinators(
  options: BrokerContext,
  dependencies: {
    readonly metadata: MetadataRuntime
    readonly partitions: Partitions
    readonly topicConfigs: TopicConfigs
    readonly dynamicConfig: DynamicConfig
    readonly disposables: AsyncDisposableStack
  },
): CoordinatorComponents {
  const { disposables } = dependencies
  const storage = createCheckpointStorage(options)
  disposables.use(storage.store)
  const hosting = { storage, cacheBytes: options.testHooks?.coordinators?.cacheBytes }
  const grouped = createGroups(options, { ...dependencies, hosting })
  const shared = { ...dependencies, ...grouped, hosting }
  disposables.defer(() => grouped.groups.stop())
  const transactional = createTransactions(options, shared)
  disposables.defer(() => transactional.transactions.stop())
  return { ...grouped, ...transactional, ...createShares(options, shared) }
}

function createCheckpointStorage(context: BrokerContext): CheckpointStorage {
  const { config, clock, fileSystem, diskReserves, testHooks } = context
  const directory = `${config.metadataDir}/${metadataLogName}/coordinators`
  const slicer = new TimeSlicer(clock)
  const logger = context.logger.child('coordinators')
  return {
    store:
      testHooks?.coordinators?.store ??
      new LevelStateStore({ directory, fileSystem, clock, slicer, logger }),
    writes: new SerialQueue(),
    slicer,
    hasSpace: () => diskReserves.get(config.metadataDir)?.isFull !== true,
  }
}
