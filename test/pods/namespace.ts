/** A generated namespace, and commands that are confined to it. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { run } from '../support/run.ts'
import { context } from './context.ts'

export interface Pod {
  readonly kind: 'Pod'
  readonly metadata: {
    readonly name: string
    readonly uid: string
    readonly labels: Readonly<Record<string, string>>
    readonly deletionTimestamp?: string
  }
  readonly spec: { readonly containers: readonly { readonly image: string }[] }
  readonly status: {
    readonly hostIP?: string
    readonly conditions?: readonly { readonly type: string; readonly status: string }[]
    readonly containerStatuses?: readonly {
      readonly restartCount: number
      readonly lastState: { readonly terminated?: { readonly reason: string } }
    }[]
  }
}

/** Covers the pull of an image, the provisioning of a volume, and a rolling update. */
export const stepTimeoutMs = 600_000
const pollIntervalMs = 2_000

export const isReady = ({ metadata, status }: Pod): boolean =>
  metadata.deletionTimestamp === undefined &&
  (status.conditions ?? []).some(({ type, status }) => type === 'Ready' && status === 'True')

/** Polls until `pending`, which lists what is still awaited, returns nothing. */
export async function waitFor(pending: () => Promise<readonly string[]>): Promise<void> {
  const deadlineMs = performance.now() + stepTimeoutMs
  for (let items = await pending(); items.length > 0; items = await pending()) {
    if (performance.now() > deadlineMs) throw new Error(`Timed out: ${items.join(', ')}`)
    await setTimeout(pollIntervalMs)
  }
}

export class Namespace {
  readonly name: string
  readonly kubectlFlags: readonly string[]
  readonly helmFlags: readonly string[]

  constructor(purpose: string) {
    this.name = `naru-${purpose}-${randomBytes(3).toString('hex')}`
    this.kubectlFlags = [`--context=${context}`, `--namespace=${this.name}`]
    this.helmFlags = [`--kube-context=${context}`, `--namespace=${this.name}`]
  }

  async create(): Promise<void> {
    const labels = {
      'app.kubernetes.io/managed-by': 'naru-pod-tests',
      'pod-security.kubernetes.io/enforce': 'restricted',
    }
    await this.add('Namespace', { metadata: { name: this.name, labels } })
    // Pods are rejected until a controller has created their service account.
    await waitFor(async () => ((await this.list('serviceaccounts')).length ? [] : ['no account']))
  }

  /** Waits for the end, which shows that the last pods do not wait for the first to return. */
  async delete(): Promise<void> {
    const remove = ['delete', 'namespace', this.name, '--ignore-not-found']
    await this.kubectl([...remove, '--wait=false'])
    await waitFor(async () => (await this.list<Pod>('pods')).map(({ metadata }) => metadata.name))
    // The controller expects pods to use their long grace period, and looks again only after five
    // minutes or a change. The namespace may already be gone.
    await this.kubectl(['annotate', 'namespace', this.name, 'pods=ended']).catch(() => {})
    await this.kubectl(remove)
  }

  kubectl(args: readonly string[], input = ''): Promise<string> {
    return run('kubectl', [...this.kubectlFlags, ...args], { input, timeoutMs: stepTimeoutMs })
  }

  helm(args: readonly string[], input = ''): Promise<string> {
    return run('helm', [...this.helmFlags, ...args], { input, timeoutMs: stepTimeoutMs })
  }

  /** Creates an object of the core API. */
  async add(kind: string, fields: object): Promise<void> {
    await this.kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind, ...fields }))
  }

  async list<T>(kinds: string, ...flags: string[]): Promise<T[]> {
    return JSON.parse(await this.kubectl(['get', kinds, '-o', 'json', ...flags])).items
  }

  /** Writes the pods, the events and the logs to a new directory, and returns its path. */
  async saveState(): Promise<string> {
    const directory = mkdtempSync(join(tmpdir(), `${this.name}-`))
    const save = async (file: string, ...args: string[]) =>
      writeFileSync(join(directory, file), await this.kubectl(args).catch(String))
    await save('pods.txt', 'describe', 'pods')
    await save('events.txt', 'events')
    for (const { metadata, status } of await this.list<Pod>('pods')) {
      const { name } = metadata
      await save(`${name}.log`, 'logs', name)
      if (status.containerStatuses?.[0]?.restartCount)
        await save(`${name}.previous.log`, 'logs', name, '--previous')
    }
    return directory
  }
}
