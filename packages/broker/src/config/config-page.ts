import {
  acceptedKeyGroups,
  brokerConfigKeys,
  brokerSettingKeys,
  type ConfigKey,
  groupConfigKeys,
  topicConfigKeys,
} from '@naru/model'
import { ignoredKeys, unsupportedKeys } from './foreign-keys.ts'

/** `docs/CONFIG.md`. */
export function configPage(): string {
  return [
    '# Configuration',
    '',
    'Generated from `packages/model/src/broker-keys`, `packages/broker/src/config/foreign-keys.ts`, `packages/model/src/broker-settings.ts`, `packages/model/src/topic-config.ts` and `packages/model/src/group-config.ts` by `npm run docs`.',
    '',
    'Later wins: built-in value, file (`naru start -c FILE`, in the form of `server.properties`), `KAFKA_*` environment variables,',
    '`KAFKA_CFG_*` (Bitnami) and `NARU_*` environment variables, `--set key=value`. In names of variables `.` is `_`, `_` is `__` and `-` is `___`. Values in',
    'milliseconds take `ms`, `s`, `m`, `h` and `d`, those in bytes `KiB`, `MiB`, `GiB` and `TiB`. An unknown key fails startup if it',
    'begins with `naru.` or is within two edits of a known key. Other unknown keys and variables are logged (`keys-without-effect`,',
    '`variables-without-effect`). Kubernetes service-link variables are ignored.',
    '',
    '## Broker',
    '',
    ...table(brokerConfigKeys),
    '',
    '## Broker, while it runs',
    '',
    'Precedence: topic, per-broker, cluster-wide (`--entity-default`), static, built-in. Changes apply to existing topics and survive restarts.',
    '`min.insync.replicas` cannot be set per broker. Altering a key that is not listed fails with INVALID_REQUEST.',
    "Kafka's tools change them (`kafka-configs --entity-type brokers`, `kafka-reassign-partitions --throttle`).",
    '',
    ...table(brokerSettingKeys),
    '',
    '## Topic',
    '',
    ...table(topicConfigKeys),
    '',
    '## Group',
    '',
    'What a group with the consumer protocol may have for itself, within the bounds that brokers set (`kafka-configs --entity-type groups`).',
    '',
    ...table(groupConfigKeys),
    '',
    '## Accepted without effect',
    '',
    'Keys of Kafka that have no meaning here, or not yet. The broker names those that it was given when it starts.',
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
    'These fail startup unless they are empty or have the value shown. So does a listener with TLS or SASL.',
    '',
    ...unsupportedKeys.map(
      ({ names, off, reason }) =>
        `- ${codeList(names)}${off === undefined ? '' : ` (except \`${off}\`)`}: ${reason}`,
    ),
    '',
  ].join('\n')
}

function codeList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ')
}

function table(keys: readonly ConfigKey[]): string[] {
  const rows = keys.map((key) => {
    const effect = key.effect === 'works' ? '' : ' (accepted without effect)'
    const choice = key.oneOf === undefined ? '' : ` One of ${key.oneOf.join(', ')}.`
    return `| \`${key.name}\` | ${key.type} | ${key.default || '(none)'} | ${key.documentation}${choice}${effect} |`
  })
  return ['| Key | Type | Default | Meaning |', '| --- | --- | --- | --- |', ...rows]
}
