/** The rules for enabling schema id validation on a topic. */
import {
  isInternalTopic,
  type KafkaError,
  kafkaErrors,
  schemasTopic,
  schemaValidationSwitches,
} from '@naru/model'
import type { ControllerSettings } from '../controller-settings.ts'

export function validateSchemaValidation(
  { topic, name, value }: { topic: string; name: string; value: string | null },
  { nodeId, isDedicated, hasSchemaRegistry }: ControllerSettings,
): KafkaError | undefined {
  if (value !== 'true' || !schemaValidationSwitches.includes(name)) return undefined
  const invalid = (reason: string) =>
    kafkaErrors.INVALID_CONFIG.withMessage(`Cannot enable ${name} on topic ${topic}: ${reason}`)
  if (isInternalTopic(topic) || topic === schemasTopic)
    return invalid('its records have no schema ids')
  if (hasSchemaRegistry) return undefined
  const evidence = isDedicated ? 'none has it' : `broker ${nodeId} has none`
  return invalid(`every broker needs confluent.schema.registry.url, and ${evidence}`)
}
