import { spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { pluralize } from '@naru/base'
import { clearWrapperEnv, Failure } from '@naru/cli-kit'
import { connect, type SecurityOptions } from '@naru/client'
import type { BrokerControl } from '../../../kits/launcher/src/brokers/broker-control.ts'
import type { ProcessInfo } from '../../../tools/bench/src/processes/process-info.ts'
import { findListener, readProcessInfo } from '../../../tools/bench/src/processes/process-table.ts'
import type { DemoCluster } from './demo-cluster.ts'
import { pauseProcess } from '../../../kits/launcher/src/processes/pause.ts'
import { RestoringBrokerControl } from './restoring-broker-control.ts'

/** Poll interval for the exit of a process that is not a child of this one. */
const exitPollMs = 5
/** The restart signal is repeated, because the launcher may not have seen the broker exit yet. */
const restartRetryMs = 200
const startupTimeoutMs = 30_000

/** Attaches to a cluster whose brokers are local processes. */
export async function findRunningCluster(
  bootstrap: string,
  security: SecurityOptions,
): Promise<DemoCluster> {
  await using client = await connect(bootstrap, { ...security, clientId: 'naru-demo' })
  const { brokers } = await client.admin.cluster.describe()
  const ports = new Map(brokers.map(({ nodeId, port }) => [nodeId, port]))
  const processes = new ProcessControl(ports)
  const control = new RestoringBrokerControl(processes)
  return {
    bootstrap: brokers.map(({ host, port }) => `${host}:${port}`).join(','),
    security,
    control,
    pause: (nodeId) => pauseProcess(processes.pidOf(nodeId)),
    description: `${pluralize(brokers.length, 'broker')} at ${bootstrap}`,
    [Symbol.asyncDispose]: () => control[Symbol.asyncDispose](),
  }
}

class ProcessControl implements BrokerControl {
  readonly #ports: ReadonlyMap<number, number>
  readonly #processes = new Map<number, ProcessInfo>()

  /** `ports`: the Kafka port of each broker. */
  constructor(ports: ReadonlyMap<number, number>) {
    this.#ports = ports
    for (const nodeId of ports.keys()) this.#find(nodeId)
  }

  pidOf(nodeId: number): number {
    return (this.#processes.get(nodeId) as ProcessInfo).pid
  }

  async kill(nodeId: number): Promise<number> {
    const atMs = Date.now()
    await this.#terminate(nodeId, 'SIGKILL')
    return atMs
  }

  async stop(nodeId: number): Promise<void> {
    await this.#terminate(nodeId, 'SIGTERM')
  }

  /** Signals the launcher if it is `naru dev`; otherwise reruns the original command, detached. */
  async restart(nodeId: number): Promise<void> {
    const previous = this.#processes.get(nodeId) as ProcessInfo
    const hasLauncher = isDevBroker(previous)
    if (!hasLauncher) respawn(previous)
    const deadline = performance.now() + startupTimeoutMs
    while (findListener(this.#ports.get(nodeId) as number) === undefined) {
      if (performance.now() > deadline) {
        throw new Failure(
          'NO_RECOVERY',
          `Broker ${nodeId} did not start in ${startupTimeoutMs / 1000} s`,
        )
      }
      if (hasLauncher) process.kill(previous.parent, 'SIGUSR2')
      await sleep(restartRetryMs)
    }
    this.#find(nodeId)
  }

  async #terminate(nodeId: number, signal: NodeJS.Signals): Promise<void> {
    const pid = this.pidOf(nodeId)
    process.kill(pid, signal)
    while (readProcessInfo(pid) !== undefined) await sleep(exitPollMs)
  }

  #find(nodeId: number): void {
    const port = this.#ports.get(nodeId) as number
    const listener = findListener(port)
    if (listener === undefined || !isNaru(listener.command, 'start')) {
      const message = `Broker ${nodeId} on port ${port} is not a local process owned by the current user`
      throw new Failure('BROKERS_NOT_LOCAL', message)
    }
    if (listener.context === undefined && !isDevBroker(listener)) {
      const message = `Broker ${nodeId} cannot be restarted on ${process.platform}, because \`naru dev\` did not start it`
      throw new Failure('BROKERS_NOT_LOCAL', message)
    }
    this.#processes.set(nodeId, listener)
  }
}

function isDevBroker({ parent }: ProcessInfo): boolean {
  return isNaru(readProcessInfo(parent)?.command, 'dev')
}

function respawn({ pid, command, context }: ProcessInfo): void {
  if (context === undefined) throw new Error(`The environment of process ${pid} is unknown`)
  const { directory, environment } = context
  const [program, ...args] = command as [string, ...string[]]
  const { NODE_CHANNEL_FD: _, ...env } = environment
  clearWrapperEnv(env)
  spawn(program, args, { cwd: directory, env, detached: true, stdio: 'ignore' }).unref()
}

/** Whether the command line runs the `naru` subcommand `name`. */
function isNaru(command: readonly string[] | undefined, name: string): boolean {
  const index = command?.findIndex((arg) => /(^|\/)naru(\.js)?$/.test(arg)) ?? -1
  return index >= 0 && command?.[index + 1] === name
}
