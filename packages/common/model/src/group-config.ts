/** Group-level configs (KIP-848), stored in the metadata and bounded by broker configs. */
import { type ConfigKey, type ValidatedValue, validateConfigValue } from './config-key.ts'

export interface GroupConfigKey extends ConfigKey {
  /** The broker keys that supply the default and the bounds. */
  readonly brokerKeys: { readonly default: string; readonly min: string; readonly max: string }
}

const key = (suffix: string, [defaultValue, min]: [string, number], documentation: string) => ({
  ...({
    name: `consumer.${suffix}`,
    type: 'int',
    effect: 'supported',
    default: defaultValue,
    min,
  } as const),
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
