import { isError, type Result } from '@naru/model'
import { array, boolean, nullableString, string, struct } from '@naru/protocol'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import { enumeration } from '../enumeration.ts'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { decideBrokerSettings } from '../settings/alter-broker-settings.ts'
import { decideTopicConfig, toIncrementalChanges } from '../settings/configs.ts'
import { decideGroupSettings } from '../settings/group-settings.ts'
import { queueTopicsRecords } from '../settings/queue-topics.ts'
import { type ConfigChange, configOperations } from '../settings/setting-changes.ts'
import { defineCommand, rejectCommand } from './command-definition.ts'

const changes = array(
  struct({ name: string, operation: enumeration(configOperations), value: nullableString }),
)

/** Commands that alter topic, broker and group configs. */
export const configCommands = {
  alterTopicConfig: defineCommand({
    request: struct({
      topic: string,
      changes,
      validateOnly: boolean,
    }),
    response: struct({}),
    isIdempotent: false,
    decide: alter,
  }),
  replaceTopicConfig: defineCommand({
    request: struct({
      topic: string,
      configs: array(struct({ name: string, value: nullableString })),
      validateOnly: boolean,
    }),
    response: struct({}),
    isIdempotent: false,
    decide(image, { topic, configs, validateOnly }, context) {
      const replacing = toIncrementalChanges(image, topic, configs)
      return alter(image, { topic, changes: replacing, validateOnly }, context)
    },
  }),
  alterBrokerConfig: defineCommand({
    /** `broker`: a node id, or empty for all brokers. */
    request: struct({ broker: string, changes, validateOnly: boolean }),
    response: struct({}),
    isIdempotent: false,
    decide: decideBrokerSettings,
  }),
  alterGroupConfig: defineCommand({
    request: struct({ group: string, changes, validateOnly: boolean }),
    response: struct({}),
    isIdempotent: false,
    decide(image, { group, changes: requested, validateOnly }) {
      return toDecision(decideGroupSettings(image, { group, changes: requested }), validateOnly)
    },
  }),
  alterQueueTopics: defineCommand({
    request: struct({ group: string, added: array(string), removed: array(string) }),
    response: struct({}),
    isIdempotent: false,
    decide: (image, change) => ({ records: queueTopicsRecords(image, change), response: {} }),
  }),
}

function alter(
  image: MetadataImage,
  request: { topic: string; changes: readonly ConfigChange[]; validateOnly: boolean },
  context: DecideContext,
): Decision<Result<object>> {
  const { topic, validateOnly } = request
  return toDecision(
    decideTopicConfig(image, { topic, changes: request.changes }, context),
    validateOnly,
  )
}

function toDecision(
  result: Result<readonly MetadataRecord[]>,
  validateOnly: boolean,
): Decision<Result<object>> {
  if (isError(result)) return rejectCommand(result)
  return { records: validateOnly ? [] : result, response: {} }
}
