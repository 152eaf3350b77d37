/** An idle pod in which clients run, because the test process may be unable to reach any pod. */
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { image } from './context.ts'
import type { Namespace } from './namespace.ts'

/** The authority to trust, the password of `admin`, and that of the workload's user `shop`. */
export interface Credentials {
  readonly ca: string
  readonly admin: string
  readonly shop: string
}

/** Below /opt/naru, so that the program finds the packages of the image. */
const programDirectory = '/opt/naru/test'
const program = ['node', `${programDirectory}/main.ts`]

export class ClientPod {
  readonly bootstrap: string
  readonly #namespace: Namespace

  constructor(namespace: Namespace) {
    this.#namespace = namespace
    this.bootstrap = `naru.${namespace.name}.svc.cluster.local:9092`
  }

  async start(credentials: Credentials | undefined): Promise<void> {
    const metadata = { name: 'client' }
    const source = readFileSync(join(import.meta.dirname, 'client/main.ts'), 'utf8')
    await this.#namespace.add('ConfigMap', { metadata, data: { 'main.ts': source } })
    await this.#namespace.add('Secret', { metadata, stringData: this.#files(credentials) })
    const container = {
      name: 'client',
      image,
      imagePullPolicy: 'IfNotPresent',
      command: ['node', '-e', "process.on('SIGTERM', process.exit); setInterval(() => {}, 1e9)"],
      workingDir: '/opt/naru',
      env: [{ name: 'NARU_COMMAND_CONFIG', value: '/etc/client/admin.properties' }],
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
      volumeMounts: [
        { name: 'program', mountPath: programDirectory },
        { name: 'files', mountPath: '/etc/client' },
      ],
    }
    const spec = {
      enableServiceLinks: false,
      securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
      containers: [container],
      volumes: [
        { name: 'program', configMap: { name: 'client' } },
        { name: 'files', secret: { secretName: 'client' } },
      ],
    }
    await this.#namespace.add('Pod', { metadata, spec })
  }

  /** Runs the CLI as the super user. The command is split at spaces. */
  naru(command: string): Promise<string> {
    return this.#namespace.kubectl(['exec', 'client', '--', 'naru', ...command.split(' ')])
  }

  /** The `items` that a command of the CLI prints as JSON. */
  async items<T>(command: string): Promise<T[]> {
    return JSON.parse(await this.naru(`${command} --json`)).items
  }

  /** Runs a command of client/main.ts, and resolves with the lines of its output. */
  async run(...args: string[]): Promise<string[]> {
    const output = await this.#namespace.kubectl(['exec', 'client', '--', ...program, ...args])
    return output.split('\n').filter((line) => line !== '')
  }

  /** Starts a command of client/main.ts that runs until its stdin ends. */
  spawn(...args: string[]) {
    const { kubectlFlags } = this.#namespace
    return spawn('kubectl', [...kubectlFlags, 'exec', '-i', 'client', '--', ...program, ...args])
  }

  #files(credentials: Credentials | undefined): Record<string, string> {
    const bootstrap = `bootstrap.servers=${this.bootstrap}\n`
    if (credentials === undefined) return { 'admin.properties': bootstrap, 'security.json': '{}' }
    const { ca, admin, shop } = credentials
    const sasl = { mechanism: 'SCRAM-SHA-512', username: 'shop', password: shop }
    const trust = 'ssl.truststore.location=/etc/client/ca.crt\n'
    return {
      'ca.crt': ca,
      'admin.properties': bootstrap + trust + loginProperties('admin', admin),
      'security.json': JSON.stringify({ ssl: { ca }, sasl }),
    }
  }
}

export function loginProperties(username: string, password: string): string {
  const protocol = 'security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n'
  return `${protocol}sasl.username=${username}\nsasl.password=${password}\n`
}
