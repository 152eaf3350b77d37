/**
 * The static configs that brokers report. A controller decides with its own configs, so a dedicated
 * one would otherwise ignore that the brokers set `min.insync.replicas`, for example.
 */
import type { NodeId, Result } from '@naru/model'
import type { ControllerSettings } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage, StaticConfigs } from '../image.ts'
import { metadataDirectoryOf } from '../quorum/roles.ts'

/** The keys that a dedicated controller inherits, besides topic defaults by their topic key. */
export const inheritedKeys = [
  'num.partitions',
  'default.replication.factor',
  'delete.topic.enable',
  'broker.session.timeout.ms',
  'naru.remote.storage.default.enable',
] as const
/** Reported without its value, which may contain a password. */
export const schemaRegistryKey = 'confluent.schema.registry.url'
export const remoteStorageKey = 'remote.log.storage.system.enable'

interface Report {
  readonly nodeId: NodeId
  readonly metadataDirectory: string
  readonly configs: StaticConfigs
}

export function decideStaticConfigs(
  image: MetadataImage,
  report: Report,
): Decision<Result<object>> {
  const { nodeId, configs } = report
  const records = needsReport(image, report)
    ? [{ type: 'staticConfigs', nodeId, configs } as const]
    : []
  return { records, response: {} }
}

/**
 * Whether the report differs from the stored one. Always false if the node id is registered with
 * another directory, so that a process with a duplicate id cannot replace that node's report.
 */
export function needsReport(image: MetadataImage, report: Report): boolean {
  const { nodeId, metadataDirectory, configs } = report
  if ((metadataDirectoryOf(image, nodeId) ?? metadataDirectory) !== metadataDirectory) return false
  return textOf(image.staticConfigs.get(nodeId) ?? []) !== textOf(configs)
}

/** The value of the broker that has most recently changed its report, among those that set it. */
function reportedConfig(image: MetadataImage, name: string): string | undefined {
  let latest: string | undefined
  for (const [nodeId, configs] of image.staticConfigs) {
    // A process reports before it registers, and may never get that far.
    if (!image.brokers.has(nodeId)) continue
    latest = configs.find((config) => config.name === name)?.value ?? latest
  }
  return latest
}

/** Whether the brokers have reported that they use an object store. */
export function hasBrokerWithStore(image: MetadataImage): boolean {
  return reportedConfig(image, remoteStorageKey) === 'true'
}

/** On a dedicated controller, what a broker sets takes precedence over its own settings. */
export function inheritSettings(image: MetadataImage, own: ControllerSettings): ControllerSettings {
  if (own.isDedicated !== true) return own
  const inherited = (name: string) => reportedConfig(image, name)
  const replicationFactor = inherited('default.replication.factor')
  const deletion = inherited('delete.topic.enable')
  return {
    ...own,
    defaults: {
      partitions: Number(inherited('num.partitions') ?? own.defaults.partitions),
      replicationFactor: Number(replicationFactor ?? own.defaults.replicationFactor),
      isReplicationFactorSet:
        replicationFactor !== undefined || own.defaults.isReplicationFactorSet,
    },
    isDeletionEnabled: deletion === undefined ? own.isDeletionEnabled : deletion === 'true',
    // Only brokers use the registry and the object store.
    hasSchemaRegistry: inherited(schemaRegistryKey) !== undefined,
    hasRemoteStorage: hasBrokerWithStore(image),
    isTieredByDefault: inherited('naru.remote.storage.default.enable') === 'true',
    configDefault: (name) => inherited(name) ?? own.configDefault(name),
  }
}

/**
 * Raises a dedicated controller's session timeout to that of the brokers. A broker assumes that it
 * still leads for nearly its own timeout after a heartbeat, so it must not time out sooner.
 */
export function inheritTiming<Timing extends { readonly sessionTimeoutMs: number }>(
  image: MetadataImage,
  own: Timing,
  { isDedicated }: ControllerSettings,
): Timing {
  if (isDedicated !== true) return own
  return {
    ...own,
    get sessionTimeoutMs() {
      const reported = reportedConfig(image, 'broker.session.timeout.ms')
      return Math.max(own.sessionTimeoutMs, Number(reported ?? 0))
    },
  }
}

function textOf(configs: StaticConfigs): string {
  return JSON.stringify(configs.map(({ name, value }) => [name, value]))
}
