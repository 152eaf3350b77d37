/** Decisions about topic configurations. */
import {
  checkedTopicConfig,
  invalidTopicName,
  kafkaErrors,
  resourceTypes,
  topicConfigKey,
} from '@naru/model'
import type { ControllerSettings } from '../controller-settings.ts'
import { type Refusal, refusal } from '../decision.ts'
import { configKey, type MetadataImage } from '../image.ts'
import { changedPartition } from '../partitions/partition-change.ts'
import { changeContext, topicSetting } from '../partitions/replicas.ts'
import type { MetadataRecord, RecordOf } from '../records/records.ts'
import { validateRequiredConfig } from '../topics/offsets-topic.ts'
import { topicDefault } from './broker-settings.ts'
import { type ConfigChange, givenValue } from './setting-changes.ts'

interface TopicConfigRequest {
  readonly topic: string
  readonly changes: readonly ConfigChange[]
}

/** Changes settings of a topic, and its partitions if needed. */
export function decideTopicConfig(
  image: MetadataImage,
  request: TopicConfigRequest,
  settings: ControllerSettings,
): readonly MetadataRecord[] | Refusal {
  if (request.topic === '') {
    return refusal(kafkaErrors.INVALID_REQUEST, 'Topics have no settings in common')
  }
  const invalid = invalidTopicName(request.topic)
  if (invalid !== undefined) return refusal(kafkaErrors.INVALID_TOPIC_EXCEPTION, invalid)
  if (!image.topics.has(request.topic)) {
    return refusal(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, `Topic ${request.topic} does not exist`)
  }
  const records: RecordOf<'config'>[] = []
  const seen = new Set<string>()
  for (const change of request.changes) {
    if (seen.has(change.name)) {
      const message = `The request changes ${change.name} twice`
      return refusal(kafkaErrors.INVALID_REQUEST, message)
    }
    seen.add(change.name)
    const value = changedValue(image, { topic: request.topic, change }, settings)
    if (typeof value === 'object' && value !== null) return value
    const rejected = validateRequiredConfig(request.topic, change.name, value)
    if (rejected !== undefined) return rejected
    // Deleting an unknown key is allowed, as in Kafka.
    if (value === null && topicConfigKey(change.name) === undefined) continue
    records.push({
      type: 'config',
      resourceType: resourceTypes.topic,
      resourceName: request.topic,
      name: change.name,
      value,
    })
  }
  return [...records, ...changedPartitions(image, { topic: request.topic, records }, settings)]
}

/** Changes partitions whose state depends on a setting. */
function changedPartitions(
  image: MetadataImage,
  { topic, records }: { topic: string; records: readonly RecordOf<'config'>[] },
  settings: ControllerSettings,
): MetadataRecord[] {
  const settingOf = (name: string) => {
    const changed = records.find((record) => record.name === name)
    if (changed === undefined) return topicSetting(image, topic, { name, settings })
    return changed.value ?? topicDefault(image, name, settings)
  }
  const isNamed = (name: string) => records.some((record) => record.name === name)
  const isMinIsrChange = isNamed('min.insync.replicas')
  // Only switches flushing off. For the other way the leader has to confirm that everything is flushed.
  const isNoLongerFlushed = isNamed('naru.flush') && settingOf('naru.flush') !== 'ack'
  if (!isMinIsrChange && !isNoLongerFlushed) return []
  const minIsrSetting = Number(settingOf('min.insync.replicas'))
  const context = { ...changeContext(image, topic, { settings }), minIsrSetting }
  const change = isNoLongerFlushed ? { isMinIsrChange, isFlushed: false } : { isMinIsrChange }
  const partitions = image.topics.get(topic)?.partitions ?? []
  return partitions.flatMap((before) => {
    const after = changedPartition(before, change, context)
    return after === before ? [] : [{ type: 'partition' as const, ...after }]
  })
}

/** For the older API: keys that are not named are reset to their defaults. */
export function replacingChanges(
  image: MetadataImage,
  topic: string,
  wanted: readonly { name: string; value: string | null }[],
): ConfigChange[] {
  const own = image.configs.get(configKey(resourceTypes.topic, topic))
  const names = new Set(wanted.map(({ name }) => name))
  const removed = [...(own?.keys() ?? [])].filter((name) => !names.has(name))
  return [
    ...wanted.map(({ name, value }): ConfigChange => ({ name, operation: 'set', value })),
    ...removed.map((name): ConfigChange => ({ name, operation: 'delete', value: null })),
  ]
}

function changedValue(
  image: MetadataImage,
  { topic, change }: { topic: string; change: ConfigChange },
  settings: ControllerSettings,
): string | null | Refusal {
  const { name, operation } = change
  if (operation === 'delete') return null
  const isList = topicConfigKey(name)?.type === 'list'
  const value = givenValue(
    change,
    isList ? topicSetting(image, topic, { name, settings }) : undefined,
  )
  if (typeof value === 'object') return value
  const checked = checkedTopicConfig(name, value)
  if (checked.problem === undefined) return checked.value
  return refusal(kafkaErrors.INVALID_CONFIG, checked.problem)
}
