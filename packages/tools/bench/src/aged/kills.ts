/** The steps that kill brokers of the temporary cluster. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { LocalCluster } from '@naru/launcher'
import { killBroker, restoreLeaders, sampleOf } from '../partition-stalls.ts'
import type { AgedCluster } from './aged-cluster.ts'
import type { Outcome } from './report.ts'
import { partitionsPerTopic } from './sizes.ts'

const minFailoverBrokers = 3
const sampledPartitions = 100
/** Lets the work of the previous operation come to an end. */
const settleMs = 2_000

/**
 * Kills and restarts a broker, and then the controller. A cluster that cannot fail over only
 * restarts a broker. `label` starts the names of the operations.
 */
export async function killBrokers(
  cluster: AgedCluster,
  topics: readonly string[],
  label: '' | 'early-',
): Promise<void> {
  const { client, brokers, control, meter } = cluster
  if (control === undefined) {
    meter.progress(`${label}kills: skipped, because the benchmark did not start these brokers`)
  } else if (brokers.length < minFailoverBrokers) {
    await recover(cluster, control, label)
  } else {
    for (const victim of ['broker', 'controller']) {
      await meter.supervise(
        'restore-leaders',
        restoreLeaders(client).then(() => sleep(settleMs)),
      )
      await meter.measure('kill', `${label}kill-${victim}`, () =>
        failOver(cluster, control, { topics, isController: victim === 'controller' }),
      )
      await verify(cluster)
      await recover(cluster, control, label)
    }
  }
}

/** The victim coordinates some of the live groups and transactional ids. */
async function failOver(
  { client, state, liveTopic, meter }: AgedCluster,
  control: LocalCluster,
  { topics, isController }: { topics: readonly string[]; isController: boolean },
): Promise<Outcome> {
  const killed = Promise.withResolvers<number>()
  const stallOf = async (resume: () => Promise<void>) => {
    const killedAtMs = await killed.promise
    await resume()
    return performance.now() - killedAtMs
  }
  const [writes, commit, transaction] = await Promise.all([
    killBroker(client, control, {
      sample: sampleOf(topics, partitionsPerTopic, sampledPartitions),
      isController,
      onKill() {
        meter.keepWatching(control.running)
        killed.resolve(performance.now())
      },
    }),
    stallOf(() => state.commitLive(liveTopic)),
    stallOf(() => state.initLive()),
  ])
  return { stallsMs: { write: Math.max(...writes), commit, transaction } }
}

/** Restarts the broker that was killed. If there is none, kills the first. */
async function recover(cluster: AgedCluster, control: LocalCluster, label: string): Promise<void> {
  const { client, brokers, state, liveTopic, meter } = cluster
  const [victim = 1] = control.exited
  await meter.measure('recover', `${label}restart`, async () => {
    // An operation starts once the unrelated client is served, which takes a cluster that is up.
    const killed = control.kill(victim)
    meter.keepWatching(control.running)
    await killed
    await control.restart(victim)
    await meter.watch(brokers.filter(({ nodeId }) => nodeId === victim))
    return { restartCpuS: await meter.cpuOf(victim) }
  })
  await meter.measure('recover', `${label}rejoin`, async () => {
    await restoreLeaders(client)
    await Promise.all([state.commitLive(liveTopic), state.initLive()])
    return { restartCpuS: await meter.cpuOf(victim) }
  })
  await verify(cluster)
}

async function verify({ state, meter }: AgedCluster): Promise<void> {
  if (state.hasSample) meter.progress(`verified ${await meter.supervise('verify', state.verify())}`)
}
