import { spawn } from 'node:child_process'
import { setTimeout as pause } from 'node:timers/promises'
import { connect } from '@naru/client'
import type { BrokerControl } from '../dev/broker-control.ts'
import { Failure } from '../failure.ts'
import { counted } from '../output/style.ts'
import { forgetWrapper } from '../wrapper-watch.ts'
import { BorrowedBrokers } from './borrowed-brokers.ts'
import { type FoundProcess, listenerOn, processOf } from './broker-process.ts'
import type { DemoCluster } from './demo-cluster.ts'

/** How often it looks at processes that are not its children. */
const lookMs = 5
/** How often a launcher is asked: it may not have noticed yet that its broker has ended. */
const askMs = 200
const startMsMax = 30_000

/** A cluster whose brokers are processes of this machine. */
export async function findRunningCluster(bootstrap: string): Promise<DemoCluster> {
  await using client = await connect(bootstrap, { clientId: 'naru-demo' })
  const { brokers } = await client.admin.cluster.describe()
  const ports = new Map(brokers.map(({ nodeId, port }) => [nodeId, port]))
  const control = new BorrowedBrokers(new ProcessControl(ports))
  return {
    bootstrap: brokers.map(({ host, port }) => `${host}:${port}`).join(','),
    control,
    description: `${counted(brokers.length, 'broker')} at ${bootstrap}`,
    [Symbol.asyncDispose]: () => control[Symbol.asyncDispose](),
  }
}

class ProcessControl implements BrokerControl {
  readonly #ports: ReadonlyMap<number, number>
  readonly #processes = new Map<number, FoundProcess>()

  /** `ports`: the Kafka port of each broker. */
  constructor(ports: ReadonlyMap<number, number>) {
    this.#ports = ports
    for (const nodeId of ports.keys()) this.#find(nodeId)
  }

  async kill(nodeId: number): Promise<number> {
    const atMs = Date.now()
    await this.#end(nodeId, 'SIGKILL')
    return atMs
  }

  async stop(nodeId: number): Promise<void> {
    await this.#end(nodeId, 'SIGTERM')
  }

  /** Asks its launcher if that is `naru dev`. Else runs its original command in the background. */
  async restart(nodeId: number): Promise<void> {
    const before = this.#processes.get(nodeId) as FoundProcess
    const hasLauncher = isNaru(processOf(before.parent)?.command, 'dev')
    if (!hasLauncher) startAgain(before)
    const deadline = performance.now() + startMsMax
    while (listenerOn(this.#ports.get(nodeId) as number) === undefined) {
      if (performance.now() > deadline) {
        throw new Failure('NO_RECOVERY', `Broker ${nodeId} did not start in ${startMsMax / 1000} s`)
      }
      if (hasLauncher) process.kill(before.parent, 'SIGUSR2')
      await pause(askMs)
    }
    this.#find(nodeId)
  }

  async #end(nodeId: number, signal: NodeJS.Signals): Promise<void> {
    const { pid } = this.#processes.get(nodeId) as FoundProcess
    process.kill(pid, signal)
    while (processOf(pid) !== undefined) await pause(lookMs)
  }

  #find(nodeId: number): void {
    const port = this.#ports.get(nodeId) as number
    const found = listenerOn(port)
    if (found === undefined || !isNaru(found.command, 'start')) {
      const message = `No process of this user on this machine is broker ${nodeId} on port ${port}`
      throw new Failure('BROKERS_ELSEWHERE', message)
    }
    this.#processes.set(nodeId, found)
  }
}

function startAgain({ command, directory, environment }: FoundProcess): void {
  const [program, ...args] = command as [string, ...string[]]
  const { NODE_CHANNEL_FD: _, ...env } = environment
  forgetWrapper(env)
  spawn(program, args, { cwd: directory, env, detached: true, stdio: 'ignore' }).unref()
}

/** Whether it is `naru` with this command. */
function isNaru(command: readonly string[] | undefined, name: string): boolean {
  const at = command?.findIndex((word) => /(^|\/)naru(\.js)?$/.test(word)) ?? -1
  return at >= 0 && command?.[at + 1] === name
}
