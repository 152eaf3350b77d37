/** Group-level configs (KIP-848), stored in the metadata and bounded by broker configs. */
import { type ConfigKey, type ValidatedValue, validateConfigValue } from './config-key.ts'

type Suffix = 'assignment.interval.ms' | 'heartbeat.interval.ms' | 'session.timeout.ms'

export type GroupConfigName = `consumer.${Suffix}`
/** The broker keys that supply the default and the bounds of a group config. */
export type GroupBrokerKeyName = `group.consumer.${'' | 'min.' | 'max.'}${Suffix}`

export interface GroupConfigKey extends ConfigKey {
  readonly name: GroupConfigName
  readonly brokerKeys: Readonly<Record<'default' | 'min' | 'max', GroupBrokerKeyName>>
}

const key = (
  suffix: Suffix,
  [defaultValue, min]: [string, number],
  documentation: string,
): GroupConfigKey => ({
  name: `consumer.${suffix}`,
  type: 'int',
  effect: 'supported',
  default: defaultValue,
  min,
  documentation,
  brokerKeys: {
    default: `group.consumer.${suffix}`,
    min: `group.consumer.min.${suffix}`,
    max: `group.consumer.max.${suffix}`,
  },
})

export const groupConfigKeys: readonly GroupConfigKey[] = [
  key(
    'assignment.interval.ms',
    ['1000', 0],
    'Minimum interval between target assignment computations.',
  ),
  key('heartbeat.interval.ms', ['5000', 1], 'Heartbeat interval of the group members.'),
  key(
    'session.timeout.ms',
    ['45000', 1],
    'Time without a heartbeat after which a member is removed from the group.',
  ),
]

export function validateGroupConfig(name: string, raw: string): ValidatedValue {
  const configKey = groupConfigKeys.find((entry) => entry.name === name)
  return configKey === undefined
    ? { problem: `Unknown group configuration ${name}` }
    : validateConfigValue(configKey, raw)
}
