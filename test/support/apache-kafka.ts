/** Apache Kafka in KRaft mode with a dynamic quorum: the reference for compatibility tests. */

import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { javaOptions } from './java-tools.ts'
import { reservePort } from './reserved-ports.ts'
import { run } from './run.ts'

const startupTimeoutMs = 180_000

interface Node {
  readonly nodeId: number
  readonly clusterId: string
  /** The value of `controller.quorum.bootstrap.servers`. */
  readonly controllers: string
  /** The `kafka-storage format` flag that makes the node an initial voter or an observer. */
  readonly membership: '--standalone' | '--no-initial-controllers'
  readonly port: number
  readonly controllerPort: number
  readonly settings: readonly string[]
}

export class ApacheKafka implements AsyncDisposable {
  readonly bootstrap: string
  /** The port of the CONTROLLER listener. */
  readonly controllerPort: number
  readonly #directory: string
  readonly #child: ChildProcess
  readonly #node: Node

  private constructor(node: Node, directory: string, child: ChildProcess) {
    this.bootstrap = `127.0.0.1:${node.port}`
    this.controllerPort = node.controllerPort
    this.#directory = directory
    this.#child = child
    this.#node = node
  }

  /** Starts a single-node cluster in combined mode. */
  static async start(settings: readonly string[] = []): Promise<ApacheKafka> {
    const controllerPort = await reservePort()
    return ApacheKafka.#run({
      nodeId: 1,
      // The tool would take an id that starts with a dash for an option.
      clusterId: Buffer.concat([Buffer.of(1), randomBytes(15)]).toString('base64url'),
      controllers: `127.0.0.1:${controllerPort}`,
      membership: '--standalone',
      port: await reservePort(),
      controllerPort,
      settings,
    })
  }

  /** Adds a node whose controller joins the quorum as an observer. */
  async join(nodeId: number): Promise<ApacheKafka> {
    const membership = '--no-initial-controllers'
    const [port, controllerPort] = [await reservePort(), await reservePort()]
    return ApacheKafka.#run({ ...this.#node, nodeId, membership, port, controllerPort })
  }

  static async #run(node: Node): Promise<ApacheKafka> {
    const directory = mkdtempSync(join(tmpdir(), 'kafka-test-'))
    const file = join(directory, 'server.properties')
    writeFileSync(file, propertiesOf(node, directory).join('\n'))
    const format = ['format', '-t', node.clusterId, '-c', file, node.membership]
    // Most of the server's classes are not in the archive, and verifying them slows its start.
    const noVerification = ['-XX:+UnlockDiagnosticVMOptions', '-XX:-BytecodeVerificationRemote']
    const jvmOptions = [...javaOptions(), '-Xmx512M', ...noVerification]
    await run('java', [...jvmOptions, 'kafka.tools.StorageTool', ...format])
    const child = spawn('java', [...jvmOptions, 'kafka.Kafka', file], {
      stdio: 'ignore',
    })
    await waitForPort(node.port)
    return new ApacheKafka(node, directory, child)
  }

  /** Kills the process with SIGKILL. */
  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const exited = once(this.#child, 'exit')
    this.#child.kill('SIGKILL')
    await exited
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

function propertiesOf(
  { nodeId, controllers, port, controllerPort, settings }: Node,
  directory: string,
): string[] {
  const listeners = `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`
  return [
    'process.roles=broker,controller',
    `node.id=${nodeId}`,
    `controller.quorum.bootstrap.servers=${controllers}`,
    `listeners=${listeners}`,
    `advertised.listeners=${listeners}`,
    'controller.listener.names=CONTROLLER',
    `log.dirs=${join(directory, 'data')}`,
    'offsets.topic.replication.factor=1',
    'share.coordinator.state.topic.num.partitions=2',
    'share.coordinator.state.topic.replication.factor=1',
    'share.coordinator.state.topic.min.isr=1',
    // Otherwise a member that joins within a second of another waits for its assignment.
    'group.share.assignment.interval.ms=0',
    ...settings,
  ]
}

async function waitForPort(port: number): Promise<void> {
  const deadline = performance.now() + startupTimeoutMs
  while (!(await isOpen(port))) {
    if (performance.now() > deadline)
      throw new Error(`Kafka did not start in ${startupTimeoutMs} ms`)
  }
}

/** Tries to connect, and backs off on failure so that the caller's loop does not spin. */
function isOpen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = net.connect({ host: '127.0.0.1', port })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => setTimeout(() => resolve(false), 100))
  })
}
