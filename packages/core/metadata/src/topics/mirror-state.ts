/** The rules for changing `naru.mirror.state`. */
import {
  isInternalTopic,
  type KafkaError,
  kafkaErrors,
  type MirrorState,
  mirrorStateConfig,
  mirrorStates,
  resourceTypes,
} from '@naru/model'
import { configKey, type MetadataImage } from '../image.ts'
import { validateMirrorsEnabled } from '../settings/feature-levels.ts'

export function mirrorStateOf(image: MetadataImage, topic: string): MirrorState {
  const configs = image.configs.get(configKey(resourceTypes.topic, topic))
  return (configs?.get(mirrorStateConfig) ?? 'none') as MirrorState
}

/**
 * Only a new topic can become a mirror topic, because its log must be a copy of the source's. It
 * cannot skip `promoting`, in which the source's producer state is discarded.
 */
export function validateMirrorState(
  image: MetadataImage,
  topic: string,
  { name, value }: { readonly name: string; readonly value: string | null },
): KafkaError | undefined {
  if (name !== mirrorStateConfig) return undefined
  const disabled = value === null ? undefined : validateMirrorsEnabled(image)
  if (disabled !== undefined) return kafkaErrors.INVALID_CONFIG.withMessage(disabled.message)
  const current = mirrorStateOf(image, topic)
  const isNew = !image.topics.has(topic) && !isInternalTopic(topic)
  const next = isNew ? mirrorStates[0] : mirrorStates[mirrorStates.indexOf(current) + 1]
  const requested = value ?? 'none'
  if (requested === current || requested === next) return undefined
  return kafkaErrors.INVALID_CONFIG.withMessage(
    `Cannot change ${name} of topic ${topic} from ${current} to ${requested}; use naru mirror`,
  )
}
