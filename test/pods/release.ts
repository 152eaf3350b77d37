/** A release of the chart with its own namespace, client pod and workload. */
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { runCommands } from '../support/guide-examples.ts'
import { root } from '../support/sources.ts'
import { ClientPod, type Credentials } from './client-pod.ts'
import { image, imageValues, missingCluster } from './context.ts'
import { isReady, Namespace, type Pod, waitFor } from './namespace.ts'
import { partitions, topic, Workload } from './workload.ts'

interface StatefulSet {
  readonly kind: 'StatefulSet'
  readonly metadata: { readonly name: string; readonly generation: number }
  readonly spec: { readonly replicas: number }
  readonly status: { readonly observedGeneration?: number; readonly updateRevision?: string }
}

interface Quorum {
  readonly leader: number
  readonly replicas: readonly { readonly id: number; readonly role: string }[]
}

interface Installation {
  /** As for `helm --set`. */
  readonly values?: readonly string[]
  /** Further flags of `helm install`. */
  readonly flags?: readonly string[]
  readonly chart?: string
  readonly image?: string
  readonly credentials?: Credentials
  /** The replication factor of the workload's topic. Default: 3. */
  readonly replicas?: number
}

export const chart = join(root, 'deploy/helm/naru')
/** Fits a cluster of one small node. */
const smallCluster = ['broker', 'controllers'].flatMap((workload) => [
  `${workload}.requireDistinctNodes=false`,
  `${workload}.resources.requests.cpu=50m`,
  `${workload}.resources.requests.memory=256Mi`,
  `${workload}.storage.size=4Gi`,
])
const ofRelease = '--selector=app.kubernetes.io/instance=naru'

export class Release {
  readonly namespace: Namespace
  readonly client: ClientPod
  readonly workload: Workload
  /** The restarts that a scenario has caused, by the uid of the pod. */
  readonly #expectedRestarts = new Map<string, number>()

  constructor(purpose: string) {
    this.namespace = new Namespace(purpose)
    this.client = new ClientPod(this.namespace)
    this.workload = new Workload(this.client)
  }

  /** Installs the chart, and starts the workload. */
  async install(options: Installation = {}): Promise<void> {
    const { credentials, replicas = 3 } = options
    await this.client.start(credentials)
    await this.installChart(options)
    await this.namespace.kubectl(['wait', '--for=condition=Ready', '--timeout=10m', 'pod/client'])
    await this.waitForPods()
    await this.client.naru(`topic create ${topic} -p ${partitions} -r ${replicas} --if-not-exists`)
    await this.workload.start()
  }

  async installChart(options: Installation = {}): Promise<void> {
    const { repository, tag } = imageValues(options.image ?? image)
    const values = [`image.repository=${repository}`, ...smallCluster, ...(options.values ?? [])]
    const flags = ['--set', values.join(), '--set-string', `image.tag=${tag}`, '--timeout=10m']
    flags.push(...(options.flags ?? []))
    await this.namespace.helm(['install', 'naru', options.chart ?? chart, ...flags])
  }

  /** Changes values, as `helm --set` does, without waiting for the pods. */
  async set(...values: string[]): Promise<void> {
    const flags = ['--reset-then-reuse-values', '--set', values.join(), '--timeout=10m']
    await this.namespace.helm(['upgrade', 'naru', chart, ...flags])
  }

  /** Runs a command of a guide in this namespace, with `replacements` for its examples. */
  follow(command: string | undefined, replacements: Record<string, string> = {}): Promise<string> {
    if (command === undefined) throw new Error('The guide has too few commands')
    const quoted = (flags: readonly string[]) => flags.map((flag) => `'${flag}'`).join(' ')
    const paths = {
      'kubectl ': `kubectl ${quoted(this.namespace.kubectlFlags)} `,
      'helm ': `helm ${quoted(this.namespace.helmFlags)} `,
      'deploy/helm/naru': `'${chart}'`,
      ...replacements,
    }
    return runCommands([command], { paths, env: process.env })
  }

  pods(): Promise<Pod[]> {
    return this.namespace.list('pods', ofRelease)
  }

  /** Waits until each StatefulSet has exactly its pods, up to date and ready. */
  waitForPods(): Promise<void> {
    return waitFor(async () => {
      const items = await this.namespace.list<Pod | StatefulSet>('statefulsets,pods', ofRelease)
      const pods = items.filter((item) => item.kind === 'Pod')
      return items.flatMap((item) => (item.kind === 'StatefulSet' ? pendingOf(item, pods) : []))
    })
  }

  /** Waits until exactly these pods of the release exist, and are ready. */
  waitForOnly(...names: string[]): Promise<void> {
    return waitFor(async () => {
      const pods = await this.pods()
      const ready = pods.filter(isReady).map(({ metadata }) => metadata.name)
      const others = pods
        .map(({ metadata }) => metadata.name)
        .filter((name) => !names.includes(name))
      return [
        ...names.filter((name) => !ready.includes(name)).map((name) => `${name} is not ready`),
        ...others.map((name) => `${name} still exists`),
      ]
    })
  }

  /** Waits until the log of a pod has `text`. */
  waitForLog(pod: string, text: string): Promise<void> {
    return waitFor(async () => {
      const log = await this.namespace.kubectl(['logs', pod]).catch(() => '')
      return log.includes(text) ? [] : [`${pod} has not logged ${text}`]
    })
  }

  /** Deletes pods with their volumes. Their StatefulSet replaces both. */
  async deleteVolumes(...pods: string[]): Promise<void> {
    const claims = pods.map((pod) => `data-${pod}`)
    await this.namespace.kubectl(['delete', 'pvc', ...claims, '--wait=false'])
    await this.namespace.kubectl(['delete', 'pod', ...pods, '--grace-period=1'])
  }

  /** Accepts the container restarts so far. Any other fails its scenario. */
  async expectRestarts(): Promise<void> {
    for (const pod of await this.pods())
      this.#expectedRestarts.set(pod.metadata.uid, restartsOf(pod))
  }

  /** The brokers that host a replica of the workload's topic. */
  async brokersWithReplicas(): Promise<number[]> {
    const items = await this.client.items<{ replicas: number[] }>(`partition list --topic ${topic}`)
    return [...new Set(items.flatMap(({ replicas }) => replicas))].sort((a, b) => a - b)
  }

  async voters(): Promise<number[]> {
    const { replicas } = await this.quorum()
    return replicas.flatMap(({ id, role }) => (role === 'observer' ? [] : id)).sort((a, b) => a - b)
  }

  async quorum(): Promise<Quorum> {
    return (await this.client.items<Quorum>('quorum status'))[0] as Quorum
  }

  async verify(): Promise<string> {
    await this.waitForPods()
    await this.client.naru('cluster health --until healthy --timeout 5m')
    const summary = await this.workload.verify()
    const crashes = (await this.pods())
      .filter((pod) => restartsOf(pod) > (this.#expectedRestarts.get(pod.metadata.uid) ?? 0))
      .map(({ metadata, status }) => [metadata.name, status.containerStatuses?.[0]?.lastState])
    expect(crashes, 'containers that have restarted').toEqual([])
    return summary
  }
}

const restartsOf = ({ status }: Pod) => status.containerStatuses?.[0]?.restartCount ?? 0

function pendingOf({ metadata, spec, status }: StatefulSet, all: readonly Pod[]): string[] {
  const { name, generation } = metadata
  if (status.observedGeneration !== generation) return [`${name} has not seen its change`]
  const pods = all.filter((pod) => pod.metadata.name.replace(/-\d+$/, '') === name)
  if (pods.length !== spec.replicas) return [`${name} has ${pods.length} of ${spec.replicas} pods`]
  return pods.flatMap((pod) => {
    const isCurrent = pod.metadata.labels['controller-revision-hash'] === status.updateRevision
    if (!isCurrent) return `${pod.metadata.name} is outdated`
    return isReady(pod) ? [] : `${pod.metadata.name} is not ready`
  })
}

/**
 * Gives a test file one release, which `install` sets up. After each of its scenarios, the pods
 * must become ready and the cluster healthy, no container may have crashed, and the workload must
 * pass its check. The scenarios after a failed one are skipped.
 */
export function useRelease(
  purpose: string,
  install: (release: Release) => Promise<void>,
  missing?: string,
) {
  const release = new Release(purpose)
  let skipReason = missingCluster() ?? missing
  const isSkipped = skipReason !== undefined
  const attempt = async (step: () => Promise<void>) => {
    try {
      await step()
    } catch (error) {
      skipReason = 'an earlier scenario of this release has failed'
      process.stderr.write(`Logs and events: ${await release.namespace.saveState()}\n`)
      throw error
    }
  }

  beforeAll(async () => {
    if (isSkipped) return
    await release.namespace.create()
    await attempt(() => install(release))
  })
  beforeEach(({ skip }) => skip(skipReason !== undefined, skipReason))
  afterAll(async () => {
    if (isSkipped) return
    await release.workload.stop()
    await release.namespace.delete()
  })

  /** A string that `steps` returns appears in the report. */
  const scenario = (title: string, steps: () => Promise<unknown>) =>
    it(title, ({ annotate }) =>
      attempt(async () => {
        const result = await steps()
        if (typeof result === 'string') await annotate(result)
        await annotate(await release.verify())
      }),
    )
  return { release, scenario }
}
