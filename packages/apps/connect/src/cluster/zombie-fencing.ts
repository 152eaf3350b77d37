/** Keeps the source tasks of an older generation from committing (KIP-618). */

import { once } from 'node:events'
import { assert } from '@naru/base'
import { RetriableError } from '@naru/connect-api'
import type { WorkerContext } from '../config/worker-keys.ts'
import { type ConfigState, configRecords, type StoredConnector } from '../storage/config-state.ts'
import type { ConfigStore } from '../storage/config-store.ts'
import { type TaskSpec, transactionalIdOf } from '../tasks/task.ts'

/**
 * When the number of tasks changes, source partitions move between transactional ids, so all ids of
 * the former generation must be fenced. Task 0 does that and records it; the others wait for it.
 */
export async function fenceZombies(
  context: WorkerContext,
  configs: ConfigStore,
  spec: TaskSpec,
  signal: AbortSignal,
): Promise<void> {
  const { state } = configs
  await configs.topic.catchUp(signal)
  while (state.needsFencing(currentConnector(state, spec))) {
    if (spec.id !== 0) {
      await once(configs.events, 'change', { signal })
      continue
    }
    await fenceProducers(context, state, spec.connector)
    await configs.update(() => {
      const { name, taskCount } = currentConnector(state, spec)
      return [configRecords.fencing(name, taskCount)]
    }, signal)
  }
  // The next generation fences only the transactional ids below the recorded task count.
  const { taskCount } = currentConnector(state, spec)
  assert(
    spec.id < taskCount,
    `Generation ${spec.version} of connector ${spec.connector} has ${taskCount} tasks, got task ${spec.id}`,
  )
}

/** Aborts the open transactions of a connector's tasks, and fences their producers. */
export async function fenceProducers(
  { client, config }: WorkerContext,
  state: ConfigState,
  connector: string,
): Promise<void> {
  for (let id = 0; id < state.producerCount(connector); id++) {
    await using producer = client.producer({
      transactionalId: transactionalIdOf(config, connector, id),
    })
    await producer.initTransactions()
  }
}

function currentConnector(state: ConfigState, spec: TaskSpec): StoredConnector {
  const connector = state.get(spec.connector)
  if (connector?.version === spec.version) return connector
  throw new RetriableError(`The config of connector ${spec.connector} has changed`)
}
