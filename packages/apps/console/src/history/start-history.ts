import { clusterSecurity, type ServiceContext } from '@naru/service-kit'
import type { consoleKeys } from '../config.ts'
import { ClusterSource } from './cluster-source.ts'
import { HistoryStore } from './history-store.ts'
import { HistoryTopic } from './history-topic.ts'
import { type History, Recorder } from './recorder.ts'

const withoutCredentials =
  'No history is recorded, because the console has no credentials of its own for this cluster (sasl.*).'

/** Records the cluster of `service.client` until the service stops. */
export function startHistory(service: ServiceContext<typeof consoleKeys>): History {
  const { client, clock, config, logger, resources, signal } = service
  const { own, callers } = clusterSecurity(config)
  // The brokers would log a failed login at every step.
  if (callers && !own.sasl && config['authentication.bootstrap.servers'] === '') {
    const none = new Set<string>()
    const omitted = { topics: none, groups: none }
    return { store: new HistoryStore(), notes: [withoutCredentials], omitted, deniedGroups: none }
  }
  const name = config['history.topic']
  const topic =
    name === '' ? undefined : resources.use(new HistoryTopic(client.withSignal(signal), name))
  const source = new ClusterSource(client, clock)
  const recorder = new Recorder(source, topic, { clock, logger })
  void recorder.run(signal)
  return recorder
}
