import { apis } from './apis/index.ts'
import { failoverErrors } from './failover-errors.ts'

/** Entries are [API keys, APIs, reason]. */
const omissions = [
  ['38-41', 'Delegation tokens (KIP-48)', 'Use SCRAM or OAUTHBEARER.'],
  ['71, 72', 'Client telemetry (KIP-714)', 'Clients push no metrics unless these are advertised.'],
  [
    '83-87',
    'Share group state (KIP-932)',
    'Only brokers send these requests, and Naru has its own inter-broker protocol.',
  ],
  [
    '88, 89, 93',
    'Streams groups (KIP-1071)',
    'Kafka Streams works with its default, `group.protocol=classic`.',
  ],
  ['94', 'UnregisterController', 'UnregisterBroker also accepts the id of a dedicated controller.'],
]

/** Generates the protocol reference. */
export function protocolPage(): string {
  const rows = Object.values(apis)
    .map((api) => api.definition)
    .sort((a, b) => a.key - b.key)
    .map(({ key, name, versions, advertisedMin, flexibleSince }) => {
      const rejected =
        advertisedMin === undefined ? '' : ` (${advertisedMin} to ${versions[0] - 1} are rejected)`
      const flexible = flexibleSince === undefined ? 'none' : `${flexibleSince}+`
      return `| ${key} | ${name} | ${advertisedMin ?? versions[0]}-${versions[1]}${rejected} | ${flexible} |`
    })
  return [
    '# Protocol',
    '',
    'The Kafka APIs and versions that a broker advertises. Generated from `packages/common/protocol/src/apis` by `npm run docs`.',
    '',
    '| Key | API | Versions | Flexible versions |',
    '| --- | --- | --- | --- |',
    ...rows,
    '',
    '## Errors during a failover',
    '',
    'While a coordinator loads or moves, a leader changes, or a broker starts or stops, a request gets its usual result, loses its connection, or fails with one of these errors. Many clients treat an unexpected error as fatal, even a retriable one, so each API keeps to errors that Apache Kafka returns from it. Exceptions are marked. Generated from `packages/common/protocol/src/failover-errors.ts`.',
    '',
    '| APIs | Errors | Notes |',
    '| --- | --- | --- |',
    ...failoverRows(),
    '',
    '## Not implemented',
    '',
    'The table has every stable version of these APIs in Apache Kafka 4.4. The other APIs of its brokers are left out deliberately, and are not advertised:',
    '',
    '| Keys | APIs | Reason |',
    '| --- | --- | --- |',
    ...omissions.map((cells) => `| ${cells.join(' | ')} |`),
    '',
    'InitProducerId version 6, for two-phase commit (KIP-939), is unstable in Kafka 4.4 and is not supported.',
    '',
    'Controllers do not speak this protocol, so `--bootstrap-controller` (KIP-919) is not supported: use `--bootstrap-server`. With the address of a broker, that option fails with `MISMATCHED_ENDPOINT_TYPE`. With that of a plaintext controller listener, it fails with `UnsupportedVersionException`, as does `--bootstrap-server`. A secured controller listener closes the connection.',
    '',
  ].join('\n')
}

/** APIs with the same errors share a row. */
function failoverRows(): string[] {
  const names = Object.keys(failoverErrors) as (keyof typeof apis)[]
  const rows = Map.groupBy(names, (name) => {
    const { errors, additions = [], note = '' } = failoverErrors[name]
    const all = [
      ...errors.map((error) => `\`${error}\``),
      ...additions.map((error) => `\`${error}\` (Naru only)`),
    ]
    return `${all.join(', ') || 'none'} | ${note}`
  })
  return Array.from(
    rows,
    ([cells, group]) => `| ${group.map((name) => apis[name].name).join(', ')} | ${cells} |`,
  )
}
