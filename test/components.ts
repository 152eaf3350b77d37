/** The folders of `test/`. Each is a vitest project, and `npm run test:component` runs one. */

export interface Component {
  /** The directories under `packages/` whose unit tests belong to the component. */
  readonly packages: readonly string[]
  /** The beginnings of other paths that it tests. CI runs it when one of them changes. */
  readonly paths?: readonly string[]
  /** Global setup files, relative to `test/`, besides the one that downloads Kafka's tools. */
  readonly setup?: readonly string[]
}

const kafka = 'support/shared-kafka.ts'
const python = 'support/python-clients.ts'
const examples = 'support/examples-ready.ts'

export const components: Readonly<Record<string, Component>> = {
  bench: { packages: ['tools/bench'], setup: [examples] },
  broker: { packages: ['common', 'core', 'server'] },
  cli: { packages: ['apps/cli', 'kits/cli-kit'] },
  client: { packages: ['sdk/client'], setup: [kafka] },
  compatibility: {
    packages: ['common/protocol', 'core/group-coordinator', 'server/kafka-api'],
    setup: [python],
  },
  connectors: { packages: ['apps/connect', 'connectors', 'sdk/connect-api', 'sdk/data'] },
  console: { packages: ['apps/console'], setup: [kafka] },
  demo: { packages: ['apps/demo'] },
  deploy: { packages: [], paths: ['deploy/', 'docker-compose', '.dockerignore'] },
  dev: { packages: ['kits/launcher', 'sdk/testing'], paths: ['.ci/run', 'dev/ci/', 'dev/install'] },
  docs: { packages: [], paths: ['docs/', 'site/'] },
  endurance: { packages: [] },
  examples: {
    packages: [],
    paths: ['clients/', 'examples/'],
    setup: [examples, 'support/flink-ready.ts'],
  },
  faults: { packages: ['tools/fakes', 'tools/simulator'], setup: [python] },
  fuzz: { packages: [] },
  grpc: { packages: ['server/grpc-api', 'server/rpc'], paths: ['proto/'] },
  kafkajs: { packages: ['sdk/kafkajs'], setup: [kafka] },
  lint: { packages: [] },
  mirror: { packages: ['apps/mirror'] },
  monitoring: { packages: ['kits/monitoring', 'server/metrics'] },
  outage: { packages: [] },
  packaging: {
    packages: [],
    paths: [
      '.github/',
      'api/',
      'dev/api/',
      'dev/naru.js',
      'dev/pack.ts',
      'dev/postpack',
      'dev/prepare.js',
      'dev/release',
      'package.json',
      'package-lock.json',
      'packages/apps/cli/bin/',
      'packages/apps/cli/src/libraries/',
    ],
  },
  queues: {
    packages: ['core/share-partition', 'server/shares'],
    setup: [kafka, examples, python],
  },
  quorum: { packages: ['core/metadata', 'core/raft', 'server/consensus'] },
  readers: { packages: [], setup: [examples] },
  registry: { packages: ['apps/registry', 'common/schemas', 'sdk/serdes'], setup: [kafka] },
  replication: { packages: ['core/partition', 'server/replicas', 'server/replication'] },
  'rest-proxy': { packages: ['apps/rest-proxy'], setup: [kafka] },
  routine: {
    packages: [],
    paths: [
      'packages/common/protocol/',
      'packages/core/group-coordinator/',
      'packages/server/kafka-api/',
    ],
    setup: [python],
  },
  scaling: { packages: ['kits/scaling'] },
  security: { packages: ['core/authorizer', 'kits/service-kit', 'server/authenticator'] },
  soak: { packages: [] },
  sql: { packages: ['apps/sql', 'apps/sql-batch', 'tools/conformance'] },
  streams: { packages: ['sdk/streams'], setup: [kafka] },
  tracing: { packages: [] },
  tiering: {
    packages: ['core/remote-log', 'server/s3-store', 'server/tiering'],
    setup: [python],
  },
  transactions: {
    packages: ['core/transaction-coordinator', 'server/coordinators'],
    setup: [examples, python],
  },
  upgrades: { packages: [] },
}
