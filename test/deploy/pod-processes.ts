/**
 * Runs the containers of a namespace's StatefulSets as local processes, with their own arguments,
 * environment and volumes. Each pod's DNS name and wildcard address become one loopback address,
 * and each mount path becomes a temporary directory.
 */

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { executable } from '../support/naru.ts'
import { run } from '../support/run.ts'
import { ServerProcess } from '../support/server-process.ts'
import { root } from '../support/sources.ts'
import type { Kubernetes } from './kubernetes.ts'

type Strings = Record<string, string>

interface Container {
  readonly command?: readonly string[]
  readonly args: readonly string[]
  readonly env: readonly {
    name: string
    value?: string
    valueFrom?: { fieldRef?: { fieldPath: string }; secretKeyRef?: { name: string; key: string } }
  }[]
  readonly volumeMounts: readonly { name: string; mountPath: string }[]
  readonly ports: readonly { name: string; containerPort: number }[]
  readonly lifecycle?: { preStop: { exec: { command: readonly string[] } } }
  readonly readinessProbe: { httpGet: { path: string; port: string; scheme: string } }
}

interface Volume {
  readonly name: string
  readonly configMap?: { name: string }
  readonly secret?: { secretName: string; items?: readonly { key: string; path: string }[] }
  readonly projected?: object
}

interface PodSpec {
  readonly serviceAccountName?: string
  readonly initContainers?: readonly Container[]
  readonly containers: readonly [Container]
  readonly volumes: readonly Volume[]
}

interface Resource {
  readonly kind: string
  readonly metadata: { name: string }
  readonly data: Strings
  readonly spec: {
    serviceName: string
    replicas: number
    ordinals?: { start: number }
    template: { spec: PodSpec }
  }
}

interface Pod {
  readonly name: string
  readonly index: number
  readonly ip: string
  readonly spec: PodSpec
}

/** The addresses that pods may get, for certificates. */
export const podAddresses = Array.from({ length: 24 }, (_, index) => `127.77.0.${index + 1}`)

export class PodProcesses implements AsyncDisposable {
  readonly pods: Pod[] = []
  readonly #kubernetes: Kubernetes
  readonly #namespace: string
  #resources: readonly Resource[] = []
  readonly #addresses = new Map<string, string>()
  readonly #directory = mkdtempSync(join(tmpdir(), 'naru-pods-'))
  readonly #processes = new Map<string, ServerProcess>()

  private constructor(kubernetes: Kubernetes, namespace: string) {
    this.#kubernetes = kubernetes
    this.#namespace = namespace
  }

  static async read(kubernetes: Kubernetes, namespace: string): Promise<PodProcesses> {
    const pods = new PodProcesses(kubernetes, namespace)
    await pods.refresh()
    return pods
  }

  /** Reads the release again after an upgrade. Running pods and all volumes stay. */
  async refresh(): Promise<void> {
    const args = ['get', '-n', this.#namespace, '-o', 'json', 'statefulsets,configmaps,secrets']
    this.#resources = JSON.parse(await this.#kubernetes.kubectl(args)).items
    this.pods.length = 0
    const domain = `${this.#namespace}.svc.cluster.local`
    for (const { metadata, spec } of this.#resources.filter(({ kind }) => kind === 'StatefulSet')) {
      const first = spec.ordinals?.start ?? 0
      for (let index = first; index < first + spec.replicas; index++) {
        const name = `${metadata.name}-${index}`
        const ip = podAddresses[this.pods.length] as string
        this.pods.push({ name, index, ip, spec: spec.template.spec })
        this.#addresses.set(`${name}.${spec.serviceName}.${domain}`, ip)
        if (index === first) this.#addresses.set(`${metadata.name}.${domain}`, ip)
      }
    }
  }

  pod(name: string): Pod {
    return this.pods.find((pod) => pod.name === name) as Pod
  }

  /** Pod N runs on the node `node-N`. Replaces a running one, and resolves with its probe's URL. */
  async start(pod: Pod): Promise<string> {
    await this.stop(pod)
    await this.initialize(pod)
    const [container] = pod.spec.containers
    const { args, env } = await this.#prepare(pod, container)
    const server = new ServerProcess(args, { program: [executable], env })
    this.#processes.set(pod.name, server)
    await server.ready
    const { scheme, port, path } = container.readinessProbe.httpGet
    const number = container.ports.find(({ name }) => name === port)?.containerPort
    return `${scheme.toLowerCase()}://${pod.ip}:${number}${path}`
  }

  /** Runs the init containers, and resolves with their output. */
  async initialize(pod: Pod): Promise<string> {
    let output = ''
    for (const container of pod.spec.initContainers ?? []) output += await this.#run(pod, container)
    return output
  }

  /** Runs the pod of `helm test`, and resolves with its output. */
  async test(): Promise<string> {
    const { helm, kubectl } = this.#kubernetes
    const hooks = await helm(['get', 'hooks', 'naru', '-n', this.#namespace])
    const file = join(this.#directory, 'test.yaml')
    writeFileSync(file, hooks.split('\n---').find((hook) => hook.includes('hook: test')) ?? '')
    const { spec } = JSON.parse(await kubectl(['create', '--dry-run=server', '-ojson', '-f', file]))
    return this.#run({ name: 'naru-test', index: 0, ip: '', spec }, spec.containers[0])
  }

  async stop(pod: Pod): Promise<void> {
    await this.#processes.get(pod.name)?.terminate('SIGTERM')
  }

  /**
   * Runs the preStop hook. `guard` replaces the Service's name, `logFile` the pod's log, and
   * `running` the pods that DNS lists.
   */
  async preStop(
    pod: Pod,
    { guard = 'localhost', logFile = '/dev/null', running = this.pods } = {},
  ): Promise<void> {
    const [, script = '', url = '', , seconds = '', , listener = ''] =
      pod.spec.containers[0].lifecycle?.preStop.exec.command ?? []
    const args = [url.replace('127.0.0.1', pod.ip), guard, seconds, logFile]
    args.push(listener.replace('0.0.0.0', pod.ip), ...running.map(({ ip }) => ip))
    await run(process.execPath, [script.replace('/opt/naru', root), ...args], {
      timeoutMs: 240_000,
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.values().map((server) => server.terminate('SIGKILL')))
    rmSync(this.#directory, { recursive: true })
  }

  async #run(pod: Pod, container: Container): Promise<string> {
    const { args, env } = await this.#prepare(pod, container)
    const script = container.command?.[1]?.replace('/opt/naru', root) as string
    const variables = Object.entries(env).map((pair) => pair.join('='))
    return run('env', [...variables, process.execPath, script, ...args], { timeoutMs: 240_000 })
  }

  async #prepare(pod: Pod, container: Container): Promise<{ args: string[]; env: Strings }> {
    const directoryOf = (volume: string) => join(this.#directory, pod.name, volume)
    const env: Strings = {
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: String(this.#kubernetes.port),
    }
    const localize = (text: string) =>
      text
        .replace(/\$\((\w+)\)/g, (match, name) => env[name] ?? match)
        .replace(/[\w.-]+\.svc\.cluster\.local/g, (name) => this.#addresses.get(name) ?? name)
        .replaceAll('0.0.0.0', pod.ip)
        .replace(/(?<=^|=)\/(data|etc\/naru\/\w+)/gm, (path) => {
          const mounts = [container, ...pod.spec.containers].flatMap((each) => each.volumeMounts)
          const mount = mounts.find(({ mountPath }) => mountPath === path)
          return mount === undefined ? path : directoryOf(mount.name)
        })
    const fields: Strings = {
      'metadata.name': pod.name,
      'spec.nodeName': `node-${pod.index}`,
      "metadata.labels['apps.kubernetes.io/pod-index']": String(pod.index),
    }
    for (const { name, value, valueFrom: { fieldRef, secretKeyRef } = {} } of container.env) {
      const secret = secretKeyRef && this.#dataOf('Secret', secretKeyRef.name)[secretKeyRef.key]
      env[name] = localize(value ?? secret ?? (fields[fieldRef?.fieldPath ?? ''] as string))
    }
    for (const { name } of container.volumeMounts) {
      mkdirSync(directoryOf(name), { recursive: true })
      const volume = pod.spec.volumes.find((candidate) => candidate.name === name)
      for (const [file, text] of Object.entries(await this.#filesOf(pod, volume)))
        writeFileSync(join(directoryOf(name), file), volume?.configMap ? localize(text) : text)
    }
    return { args: container.args.map(localize), env }
  }

  async #filesOf({ spec }: Pod, volume: Volume | undefined): Promise<Strings> {
    const { configMap, secret, projected } = volume ?? {}
    if (configMap !== undefined) return this.#dataOf('ConfigMap', configMap.name)
    if (projected !== undefined) {
      const { kubectl, caFile } = this.#kubernetes
      const account = spec.serviceAccountName as string
      const token = await kubectl(['create', 'token', '-n', this.#namespace, account])
      return { token, 'ca.crt': readFileSync(caFile, 'utf8') }
    }
    if (secret === undefined) return {}
    const data = this.#dataOf('Secret', secret.secretName)
    const items = secret.items?.map(({ key, path }) => [path, data[key]])
    return items === undefined ? data : Object.fromEntries(items)
  }

  #dataOf(kind: string, name: string): Strings {
    const resource = this.#resources.find((r) => r.kind === kind && r.metadata.name === name)
    if (resource === undefined) throw new Error(`${kind} ${name} does not exist`)
    if (kind === 'ConfigMap') return resource.data
    const entries = Object.entries(resource.data)
    return Object.fromEntries(entries.map(([key, value]) => [key, atob(value)]))
  }
}
