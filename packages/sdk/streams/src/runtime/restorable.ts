import type { Client } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { StateStoreError } from '../errors.ts'
import type { PlannedStore } from '../state/store-definition.ts'
import type { Deployment } from './deployment.ts'
import { ignoring } from './failures.ts'
import type { StateDirectory } from './state-directory.ts'

/**
 * Lets an instance go on after its damaged state was discarded, if topics hold all of that state.
 *
 * @throws StateStoreError if a store would come back incomplete.
 */
export async function checkRestorable(
  client: Client,
  { plan }: Deployment,
  directory: StateDirectory,
): Promise<void> {
  const { path, pastDamage } = directory
  if (pastDamage === undefined) return
  const isOnlyOnDisk = ({ storage, changelogConfig }: PlannedStore) =>
    storage !== 'memory' && changelogConfig === undefined
  const reasons = plan.subtopologies
    .flatMap(({ stores }) => stores.filter(isOnlyOnDisk))
    .map(({ name }) => `store ${name} has no changelog`)
  for (const { name, topic } of plan.globalStores.filter(isOnlyOnDisk)) {
    if (await hasLostRecords(client, topic))
      reasons.push(`the topic ${topic} of store ${name} has lost its first records`)
  }
  if (reasons.length === 0) return await directory.forgetDamage()
  throw new StateStoreError(
    `The local state in ${path} was damaged (${pastDamage}), and cannot be rebuilt: ${reasons.join('; ')}. To start without the lost entries, delete that directory`,
  )
}

async function hasLostRecords(client: Client, topic: string): Promise<boolean> {
  const starts = await client.offsets(topic, 'earliest')
  if (starts.values().every((offset) => offset === 0n)) return false
  const configs = await client.admin
    .describeTopicConfigs(topic)
    .catch(ignoring(kafkaErrors.TOPIC_AUTHORIZATION_FAILED))
  return configs?.find(({ name }) => name === 'cleanup.policy')?.value !== 'compact'
}
