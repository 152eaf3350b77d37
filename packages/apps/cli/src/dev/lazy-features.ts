/** The parts of `naru dev` that most runs do not need. */

import type { LocalCluster, ReadyBroker } from '@naru/launcher'
import { adminOptions, type DevSecurity } from '@naru/launcher'
import type { DevKeys } from './dev-keys.ts'
import { bootstrapOf } from './dev-report.ts'

/** Imported lazily because it loads the client. */
export async function expandQuorum(
  brokers: readonly ReadyBroker[],
  security: DevSecurity | undefined,
): Promise<readonly ReadyBroker[]> {
  const { promoteObservers } = await import('./promote-observers.ts')
  return promoteObservers(brokers, await adminOptions(security))
}

/** Imported lazily because only terminals need key bindings. */
export async function bindKeys(
  cluster: LocalCluster,
  brokers: readonly ReadyBroker[],
  security: DevSecurity | undefined,
): Promise<DevKeys> {
  const { DevKeys: Keys } = await import('./dev-keys.ts')
  return new Keys(cluster, brokers.map(bootstrapOf).join(), await adminOptions(security))
}
