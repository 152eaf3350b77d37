import type { CompatibilityLevel } from '@naru/schemas'
import {
  addGauge,
  CompactedTopic,
  clusterSecurity,
  defineService,
  FencedWriter,
  securityAliases,
} from '@naru/service-kit'
import { createSandbox } from './cluster/analysis.ts'
import { Election } from './cluster/election.ts'
import { Registry } from './cluster/registry.ts'
import { type RegistryContext, registryKeys } from './config.ts'
import { errors } from './core/errors.ts'
import { leaderRecord, noopRecord, RecordCodec } from './core/record-codec.ts'
import { RegistryState } from './core/state.ts'
import { StoreShares } from './core/store-shares.ts'
import { addApi } from './http/api.ts'
import { accessRules } from './http/authorization.ts'

const fenceBackoffMs = 1000

export const schemaRegistry = defineService({
  name: 'registry',
  title: 'Naru Schema Registry',
  environmentPrefix: 'SCHEMA_REGISTRY',
  keys: registryKeys,
  aliases: {
    'kafkastore.bootstrap.servers': 'bootstrap.servers',
    ...securityAliases('kafkastore.'),
  },
  accessRules,
  async start(context) {
    const { app, client, clock, config, logger, resources, signal } = context
    const codec = new RecordCodec()
    const state = new RegistryState({
      defaultLevel: config['schema.compatibility.level'].toUpperCase() as CompatibilityLevel,
      maxBytes: config['max.store.bytes'],
    })
    const shares = new StoreShares(state, codec, config['principal.share.percent'])
    const topic = resources.use(
      await CompactedTopic.open(context, {
        name: config['kafkastore.topic'],
        replicationFactor: config['kafkastore.topic.replication.factor'],
        apply(record, _offset, leaderEpoch) {
          state.observeEpoch(leaderEpoch)
          shares.replay(record)
        },
      }),
    )
    // Followers forward credentials only to a leader that has written its URL.
    const isSecured = clusterSecurity(config).callers !== undefined
    const writer: FencedWriter = new FencedWriter(client, topic, {
      get barrier() {
        return isSecured && election.leader?.isLocal
          ? leaderRecord(election.leader.url)
          : noopRecord
      },
      checkLeadership() {
        if (!election.leader?.isLocal) throw errors.unknownLeader('The leader has changed')
      },
    })
    const fence = (): void => {
      if (signal.aborted || !election.leader?.isLocal) return
      writer.fence().catch((error) => {
        logger.warn('fencing-failed', { err: error })
        if (isSecured) clock.setTimer(fenceBackoffMs, fence)
      })
    }
    const election: Election = resources.use(new Election(context, fence))
    const sandbox = resources.use(createSandbox(clock))
    const registry = new Registry(context, {
      state,
      codec,
      shares,
      topic,
      writer,
      election,
      sandbox,
    })
    const { clusterId } = await client.admin.cluster.describe()
    await addApi(app, registry, { config, clusterId })
    addMetrics(context, state, election)
    return { onListening: (url) => election.join(url), isReady: () => topic.isReadable }
  },
})

function addMetrics({ metrics }: RegistryContext, state: RegistryState, election: Election): void {
  const gauge = (name: string, help: string, read: () => number) =>
    addGauge(metrics, `naru_registry_${name}`, help, read)
  gauge('leader', 'Whether this instance is the leader.', () => (election.leader?.isLocal ? 1 : 0))
  gauge('max_id', 'The highest schema id of the default context.', () => state.idsOf(null).maxId)
  gauge('store_bytes', 'Estimated size of the state.', () => state.bytes)
}
