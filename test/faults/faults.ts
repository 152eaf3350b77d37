/** What can be done to a cluster, and taken back. */
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { coordinatorOf } from '../support/coordinator.ts'
import { replaceDisk } from '../support/quorum-steps.ts'
import { leaderOf, untilWhole } from '../support/replicated-topic.ts'
import type { SmallDisk } from '../support/small-disk.ts'
import type { TestCluster } from '../support/test-cluster.ts'
import type { Group } from './clients/groups.ts'
import { type FaultName, faultNames, type Step } from './fault-schedule.ts'

export interface Scene {
  readonly cluster: TestCluster
  readonly topic: string
  readonly partitions: number
  /** One of the log directories of each broker lies on such a disk; none where nothing may be mounted. */
  readonly disks: ReadonlyMap<ClusterBroker, SmallDisk>
  /** Whose members read the topic; at least one. */
  readonly groups: readonly Group[]
}

/** Takes it back, as somebody would who looks after the cluster. */
type Mend = () => Promise<unknown>

/** What this machine allows. */
export function possibleFaults({ disks }: Scene): readonly FaultName[] {
  return faultNames.filter((name) => name !== 'fill disk' || disks.size > 0)
}

export function inflict(scene: Scene, step: Step): Promise<Mend> {
  return faults[step.fault](scene, step)
}

const faults: Readonly<Record<FaultName, (scene: Scene, step: Step) => Promise<Mend>>> = {
  'kill leader': async (scene, step) => kill([await leader(scene, step)]),
  'kill controller': async ({ cluster }) => kill([await cluster.controller()]),
  'kill both': async (scene, step) => kill(await leaderAndController(scene, step)),
  'kill all': ({ cluster }) => kill(cluster.brokers),
  'kill coordinator': async ({ cluster, groups }, { choice }) => {
    const { name } = groups[choice % groups.length] as Group
    return kill([await coordinatorOf(cluster, name)])
  },
  'freeze leader': async (scene, step) => freeze(await leader(scene, step)),
  'freeze controller': async ({ cluster }) => freeze(await cluster.controller()),
  'cut off leader': async (scene, step) => cut(scene, (await leader(scene, step)).id, 'both'),
  'cut one way': async (scene, step) => {
    const what = step.choice % 2 === 0 ? 'speaks' : 'hears'
    return cut(scene, (await leader(scene, step)).id, what)
  },
  'slow links': async ({ cluster }, { choice }) => {
    eachLink(cluster, (from, to) => cluster.network.delay(from, to, 5 + (choice % 200)))
    return async () => cluster.network.heal()
  },
  'throttle links': async ({ cluster }, { choice }) => {
    const bytesPerSecond = 10_000 + (choice % 100_000)
    eachLink(cluster, (from, to) => cluster.network.throttle(from, to, bytesPerSecond))
    return async () => cluster.network.heal()
  },
  'half-open links': async (scene, step) => {
    const by = await leader(scene, step)
    for (const { id } of scene.cluster.others(by)) scene.cluster.network.forget(by.id, id)
    return async () => {}
  },
  'fill disk': async (scene, step) => {
    const broker = anyBroker(scene, step)
    const disk = scene.disks.get(broker)
    disk?.fill()
    return async () => disk?.free()
  },
  'wipe disk': async (scene, step) => {
    // One disk may be lost, and no second one before its replicas are filled again.
    await untilWhole(scene.cluster, scene.topic)
    const broker = anyBroker(scene, step)
    await broker.kill()
    broker.wipe()
    return async () => {
      await broker.start()
      await replaceDisk(scene.cluster, broker.id)
    }
  },
}

async function kill(brokers: readonly ClusterBroker[]): Promise<Mend> {
  await Promise.all(brokers.map((broker) => broker.kill()))
  return () => Promise.all(brokers.map((broker) => broker.start()))
}

async function freeze(broker: ClusterBroker): Promise<Mend> {
  await broker.pause()
  return () => broker.resume()
}

async function cut(
  { cluster }: Scene,
  id: number,
  what: 'both' | 'speaks' | 'hears',
): Promise<Mend> {
  cluster.network.isolate(id, what)
  return async () => cluster.network.heal()
}

function leader({ cluster, topic }: Scene, { partition }: Step): Promise<ClusterBroker> {
  return leaderOf(cluster, topic, partition)
}

/** Two brokers, unless the controller leads all partitions. */
async function leaderAndController(scene: Scene, step: Step): Promise<ClusterBroker[]> {
  const { cluster, topic, partitions } = scene
  const controller = await cluster.controller()
  for (let next = 0; next < partitions; next++) {
    const other = await leaderOf(cluster, topic, (step.partition + next) % partitions)
    if (other !== controller) return [controller, other]
  }
  return [controller]
}

function anyBroker({ cluster }: Scene, { choice }: Step): ClusterBroker {
  return cluster.brokers[choice % cluster.brokers.length] as ClusterBroker
}

function eachLink({ brokers }: TestCluster, slow: (from: number, to: number) => void): void {
  for (const from of brokers) {
    for (const to of brokers) if (to !== from) slow(from.id, to.id)
  }
}
