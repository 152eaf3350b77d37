import { array, boolean, nullableString, string, struct } from '@naru/protocol'
import type { ControllerSettings } from '../controller-settings.ts'
import { type Decision, isRefusal, type Refusal } from '../decision.ts'
import { enumeration } from '../enumeration.ts'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { decideBrokerSettings } from '../settings/alter-broker-settings.ts'
import { decideTopicConfig, replacingChanges } from '../settings/configs.ts'
import { decideGroupSettings } from '../settings/group-settings.ts'
import { type ConfigChange, configOperations } from '../settings/setting-changes.ts'
import { defineCommand, refused } from './command-definition.ts'

const changes = array(
  struct({ name: string, operation: enumeration(configOperations), value: nullableString }),
)

/** Commands for settings of topics, brokers and groups. */
export const configCommands = {
  alterTopicConfig: defineCommand({
    request: struct({
      topic: string,
      changes,
      validateOnly: boolean,
    }),
    response: struct({}),
    isRepeatable: false,
    decide(image, request, { settings }) {
      return alter(image, request, settings)
    },
  }),
  replaceTopicConfig: defineCommand({
    request: struct({
      topic: string,
      configs: array(struct({ name: string, value: nullableString })),
      validateOnly: boolean,
    }),
    response: struct({}),
    isRepeatable: false,
    decide(image, { topic, configs, validateOnly }, { settings }) {
      const replacing = replacingChanges(image, topic, configs)
      return alter(image, { topic, changes: replacing, validateOnly }, settings)
    },
  }),
  alterBrokerConfig: defineCommand({
    /** `broker`: a node id, or empty for all brokers. */
    request: struct({ broker: string, changes, validateOnly: boolean }),
    response: struct({}),
    isRepeatable: false,
    decide: decideBrokerSettings,
  }),
  alterGroupConfig: defineCommand({
    request: struct({ group: string, changes, validateOnly: boolean }),
    response: struct({}),
    isRepeatable: false,
    decide(image, { group, changes: asked, validateOnly }) {
      return answered(decideGroupSettings(image, { group, changes: asked }), validateOnly)
    },
  }),
}

function alter(
  image: MetadataImage,
  request: { topic: string; changes: readonly ConfigChange[]; validateOnly: boolean },
  settings: ControllerSettings,
): Decision<object | Refusal> {
  const { topic, validateOnly } = request
  return answered(
    decideTopicConfig(image, { topic, changes: request.changes }, settings),
    validateOnly,
  )
}

function answered(
  decided: readonly MetadataRecord[] | Refusal,
  validateOnly: boolean,
): Decision<object | Refusal> {
  if (isRefusal(decided)) return refused(decided)
  return { records: validateOnly ? [] : decided, response: {} }
}
