import {
  acceptedKeyGroups,
  brokerConfigKeys,
  type ConfigKey,
  dynamicBrokerConfigKeys,
  groupConfigKeys,
  topicConfigKeys,
} from '@naru/model'
import {
  ignoredKeys,
  unsupportedKeys,
} from '../packages/server/broker/src/config/kafka-only-keys.ts'
import { codeList, keyTable } from './key-table.ts'

const isInternal = (key: ConfigKey) => 'isInternal' in key

/** Generates the configuration reference. */
export function configPage(): string {
  return [
    '# Configuration',
    '',
    'Generated from `packages/common/model/src/broker-keys`, `packages/server/broker/src/config/kafka-only-keys.ts`, `packages/common/model/src/dynamic-broker-config.ts`, `packages/common/model/src/topic-config.ts` and `packages/common/model/src/group-config.ts` by `npm run docs`.',
    '',
    'In increasing precedence: built-in default, file (`naru start -c FILE`, in `server.properties` format), `KAFKA_*` environment variables,',
    '`KAFKA_CFG_*` (Bitnami) and `NARU_*` environment variables, `--set key=value`. In variable names, `.` becomes `_`, `_` becomes `__` and `-` becomes `___`.',
    'Durations accept the suffixes `ms`, `s`, `m`, `h` and `d`; sizes accept `KiB`, `MiB`, `GiB` and `TiB`. An unknown key fails startup if it',
    'begins with `naru.` or is within two edits of a known key. Other unknown keys and variables are logged (`configs-ignored`,',
    '`variables-ignored`). Kubernetes service-link variables are ignored.',
    '',
    'The [services](services/common.md#configuration), [connectors](services/connect.md#connectors) and [transforms](CONNECT-TRANSFORMS.md) list their keys on their own pages.',
    'The keys for tests, container images and the journal are [internal](../internals/INTERNAL-CONFIG.md).',
    '',
    '## Broker',
    '',
    table(brokerConfigKeys.filter((key) => !isInternal(key))),
    '',
    '## Dynamic broker configs',
    '',
    'Precedence: topic, per-broker, cluster-wide (`--entity-default`), static, built-in. Changes apply to existing topics and survive restarts.',
    '`min.insync.replicas` cannot be set per broker. Altering a key that is not listed fails with INVALID_REQUEST.',
    "Alter them with Kafka's tools (`kafka-configs --entity-type brokers`, `kafka-reassign-partitions --throttle`).",
    '',
    table(dynamicBrokerConfigKeys),
    '',
    '## Topic',
    '',
    table(topicConfigKeys),
    '',
    '## Group',
    '',
    'Configs of one consumer group (KIP-848) or share group (KIP-932), set with `kafka-configs --entity-type groups`. Where the brokers have a corresponding `group.*` config, it supplies the default and the bounds.',
    '',
    table(groupConfigKeys),
    '',
    '## Accepted without effect',
    '',
    'Kafka configs that do not apply to Naru or are not implemented. The broker logs any that are set at startup.',
    '',
    '| Reason | Accepted values | Keys |',
    '| --- | --- | --- |',
    ...acceptedKeyGroups.map(
      ({ reason, supported, keys }) =>
        `| ${reason} | ${supported?.values ?? 'any'} | ${codeList(Object.keys(keys))} |`,
    ),
    ...ignoredKeys.map(({ reason, names }) => `| ${reason} | any | ${codeList(names)} |`),
    '',
    '## Rejected',
    '',
    'These fail startup unless they are empty or have the value shown.',
    '',
    ...unsupportedKeys.map(
      ({ names, off, reason }) =>
        `- ${codeList(names)}${off === undefined ? '' : ` (except \`${off}\`)`}: ${reason}`,
    ),
    '',
  ].join('\n')
}

export function internalConfigPage(): string {
  return [
    '# Internal configuration',
    '',
    'Generated from `packages/common/model/src/broker-keys` by `npm run docs`.',
    '',
    'These broker keys exist for tests, the [container images](../reference/IMAGES.md) and the [journal](JOURNAL.md).',
    'They are set like [any other key](../reference/CONFIG.md), but an operator should not need them.',
    '',
    table(brokerConfigKeys.filter(isInternal)),
    '',
  ].join('\n')
}

function table(keys: readonly ConfigKey[]): string {
  return keyTable(Object.fromEntries(keys.map((key) => [key.name, key])))
}
