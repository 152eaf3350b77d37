/** Validates changes of dynamic broker configs and applies them to partitions. */
import {
  autoDemotionKey,
  cordonKey,
  deleteDelayKey,
  dynamicBrokerConfigKey,
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
  reassignmentThrottleKey,
  resourceTypes,
  validateConfigValue,
} from '@naru/model'
import { partitionChanges } from '../brokers/brokers.ts'
import { resolveCordonChange } from '../brokers/cordon.ts'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import { configKey, type MetadataImage } from '../image.ts'
import { minIsrOf } from '../partitions/partition-change.ts'
import { topicSetting } from '../partitions/replicas.ts'
import type { MetadataRecord } from '../records/records.ts'
import { replay } from '../records/replay.ts'
import { validateProtectedDefaults } from '../topics/protection.ts'
import { validateTieredDefaults } from '../topics/remote-logs.ts'
import { firstReleaseLevel, naruLevelOf } from './feature-levels.ts'
import { applyOperation, type ConfigChange, configRecords } from './setting-changes.ts'

const { INVALID_CONFIG, INVALID_REQUEST } = kafkaErrors
const minIsrKey = 'min.insync.replicas'
/** Kafka's limit. Longer values do not fit the strings of older DescribeConfigs versions. */
const maxValueBytes = 32_767

interface AlterBrokerRequest {
  /** A node id, or empty for the cluster-wide defaults. */
  readonly broker: string
  readonly changes: readonly ConfigChange[]
  readonly validateOnly: boolean
}

/**
 * A cluster-wide request also brings `minIsr` of all partitions up to date. If that takes several
 * batches, the config records go in the last: a visible value is in force everywhere.
 */
export function decideBrokerSettings(
  image: MetadataImage,
  { broker, changes, validateOnly }: AlterBrokerRequest,
  context: DecideContext,
): Decision<Result<object>> {
  const resource = { resourceType: resourceTypes.broker, resourceName: broker }
  const resolved = changes.map((change) =>
    change.name === cordonKey && broker !== ''
      ? resolveCordonChange(image, Number(broker), change)
      : { change, records: [] },
  )
  const plainChanges = resolved.map(({ change }) => change)
  const records = configRecords(image, resource, plainChanges, (change) =>
    resolveValue(image, broker, change),
  )
  if (isError(records)) return { records: [], response: records }
  const altered = withBrokerConfigs(image, broker, records)
  const names = changes.map(({ name }) => name)
  const rejection =
    validateTieredDefaults(altered, names, context.settings) ??
    validateProtectedDefaults(image, { altered, changed: names }, context.settings)
  if (rejection !== undefined) return { records: [], response: rejection }
  if (validateOnly) return { records: [], response: {} }
  if (broker !== '')
    return { records: [...records, ...resolved.flatMap((it) => it.records)], response: {} }
  const updates = updateMinIsr(altered, context)
  if (updates.isPartial) return { ...updates, response: {} }
  return { records: [...records, ...updates.records], response: {} }
}

function resolveValue(image: MetadataImage, broker: string, change: ConfigChange): Result<string> {
  const { name } = change
  const key = dynamicBrokerConfigKey(name)
  if (key === undefined)
    return INVALID_REQUEST.withMessage(`Cannot update these configs dynamically: ${name}`)
  // Eligible leader replicas need one value per partition, whichever broker leads (KIP-966).
  if (name === minIsrKey && broker !== '') {
    return INVALID_CONFIG.withMessage(
      `Broker-level ${name} cannot be altered; set it cluster-wide or per topic`,
    )
  }
  const rejection = validateScope(broker, name)
  if (rejection !== undefined) return rejection
  // A controller of the baseline would ignore the setting.
  if (name === autoDemotionKey && naruLevelOf(image) < firstReleaseLevel) {
    const message = `${name} requires naru.version >= ${firstReleaseLevel}, got ${naruLevelOf(image)}`
    return kafkaErrors.UNSUPPORTED_VERSION.withMessage(message)
  }
  const current = image.configs.get(configKey(resourceTypes.broker, broker))?.get(name)
  const rawValue = applyOperation(
    change,
    key.type === 'list' ? (current ?? key.default) : undefined,
  )
  if (isError(rawValue)) return rawValue
  const size = Buffer.byteLength(rawValue)
  if (size > maxValueBytes) {
    return INVALID_CONFIG.withMessage(`${name} must be at most ${maxValueBytes} bytes, got ${size}`)
  }
  const validated = validateConfigValue(key, rawValue)
  if (validated.problem !== undefined) return INVALID_REQUEST.withMessage(validated.problem)
  return validated.value
}

function validateScope(broker: string, name: string): KafkaError | undefined {
  if (name === cordonKey && broker === '') {
    return INVALID_CONFIG.withMessage(`${name} must be set per broker, not cluster-wide`)
  }
  const isClusterWide = [reassignmentThrottleKey, autoDemotionKey, deleteDelayKey].includes(name)
  if (isClusterWide && broker !== '') {
    return INVALID_CONFIG.withMessage(`${name} must be set cluster-wide, not per broker`)
  }
  return undefined
}

/** A view of the image after the config records of `broker`. */
function withBrokerConfigs(
  image: MetadataImage,
  broker: string,
  records: readonly MetadataRecord[],
): MetadataImage {
  const key = configKey(resourceTypes.broker, broker)
  const configs = new Map(image.configs).set(key, new Map(image.configs.get(key)))
  const view = { ...image, configs }
  for (const record of records) replay(view, record)
  return view
}

function updateMinIsr(image: MetadataImage, context: DecideContext) {
  const { settings } = context
  const byTopicId = new Map<string, number>()
  for (const { topicId, name } of image.topics.values()) {
    byTopicId.set(topicId, Number(topicSetting(image, name, { name: minIsrKey, settings })))
  }
  return partitionChanges(image, { context }, (partition) => {
    const minIsr = minIsrOf(partition, byTopicId.get(partition.topicId) as number)
    return minIsr === partition.minIsr ? undefined : { isMinIsrChange: true }
  })
}
