import {
  executableOf,
  Failure,
  launchTemporaryCluster,
  maxBrokers,
  maxVoters,
  type TemporaryBroker,
  type TemporaryService,
} from '@naru/launcher'

/** Broker configs by name, as in `server.properties`. */
export type BrokerConfig = Readonly<Record<string, string | number | boolean>>

/** The options of `startCluster`. */
export interface ClusterOptions {
  /** Node ids start at 1, and the first three brokers are the quorum voters. Default: 1. */
  readonly brokers?: number
  /** Overrides for all brokers, or a function that returns them for each broker. */
  readonly config?: BrokerConfig | ((nodeId: number) => BrokerConfig)
  /**
   * Time that a starting broker or service may spend without progress. Time in which a server runs,
   * or waits for a CPU, does not count, up to ten times this value in all. Default: 60 s.
   */
  readonly startupTimeoutMs?: number
}

/** A broker of a test cluster. Its addresses are `host:port`, and stay the same across restarts. */
export type Broker = TemporaryBroker
/** A running service of a test cluster, with its `url` and `logFile`. */
export type Service = TemporaryService

/** Service configs by name, as in the service's properties file. */
export type ServiceConfig = BrokerConfig

/**
 * A running test cluster, which `await using` closes. Methods that take a node id fail with a
 * `RangeError` if there is no such broker.
 */
export interface Cluster extends AsyncDisposable {
  /** The value for `bootstrap.servers`: the Kafka addresses of all brokers, comma-separated. */
  readonly bootstrap: string
  /** Sorted by node id, including brokers that are down. */
  readonly brokers: readonly Broker[]
  /** Holds the config, data and log of each broker until the cluster is closed. */
  readonly directory: string
  /** Returns the broker with this node id, whether it is running or not. */
  broker(nodeId: number): Broker
  /** Sends SIGKILL and waits for the process to exit. Does nothing if the broker is down. */
  kill(nodeId: number): Promise<void>
  /** Performs a controlled shutdown. Does nothing if the broker is down. */
  stop(nodeId: number): Promise<void>
  /**
   * Starts the broker with its previous data and ports, after stopping it if it is running.
   * Resolves when it serves requests, which requires a quorum; it may not be back in the ISR yet.
   * Rejects with the end of the broker's log if it exits or times out, and if the cluster is
   * closed.
   */
  restart(nodeId: number): Promise<void>
  /**
   * Starts a service of `naru dev --with`, such as `registry`, `rest`, `connect` or `sql`, on a
   * free port. It is configured with the URLs of the services that are already running. Resolves
   * when it serves requests. Rejects with a `RangeError` for an unknown name, and with the end of
   * its log if it exits.
   */
  startService(name: string, config?: ServiceConfig): Promise<Service>
  /** Kills all brokers and services, and deletes the directory. Idempotent. */
  close(): Promise<void>
}

/** Configs that the reported addresses and the cleanup depend on. */
const managedConfigs = new Set([
  'node.id',
  'broker.id',
  'log.dir',
  'log.dirs',
  'metadata.log.dir',
  'naru.base.dir',
  'listeners',
  'naru.grpc.listeners',
  'naru.http.listeners',
  'naru.internal.listeners',
  'controller.quorum.voters',
  'controller.quorum.bootstrap.servers',
])
const maxTimerMs = 2 ** 31 - 1

/**
 * Starts broker processes on free loopback ports and waits until all are ready. If a broker exits
 * or times out, rejects with the end of its log and leaves nothing behind. Rejects with a
 * `RangeError` for an option that is out of range, or a config that the cluster assigns itself,
 * such as `listeners`.
 *
 * A cluster keeps this process alive only while one of its operations is pending. If the process
 * exits without closing it, the brokers shut down, and the directory is deleted afterwards.
 *
 * @example
 * ```ts
 * import { startCluster } from '@naru/testing'
 *
 * await using cluster = await startCluster({ brokers: 3, config: { 'min.insync.replicas': 2 } })
 * await cluster.kill(1)
 * await cluster.restart(1)
 * ```
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const { brokers: count = 1, config = {}, startupTimeoutMs = 60_000 } = options
  checkRange('brokers', count, maxBrokers)
  checkRange('startupTimeoutMs', startupTimeoutMs, maxTimerMs)
  const cluster = await launchTemporaryCluster({
    executable: executableOf('@naru/cli', import.meta.url),
    brokers: count,
    settingsOf: (nodeId) =>
      toSettings({
        ...quickStartConfig(count),
        ...(typeof config === 'function' ? config(nodeId) : config),
      }),
    startupTimeoutMs,
    allowsExit: true,
  }).catch(rethrowWithLog)
  const { bootstrap, brokers, directory, control, services } = cluster
  let closed: PromiseLike<void> | undefined

  function broker(nodeId: number): Broker {
    checkRange('nodeId', nodeId, count)
    return brokers[nodeId - 1] as Broker
  }

  async function kill(nodeId: number): Promise<void> {
    await control.kill(broker(nodeId).nodeId)
  }

  async function stop(nodeId: number): Promise<void> {
    await control.stop(broker(nodeId).nodeId)
  }

  async function restart(nodeId: number): Promise<void> {
    await stop(nodeId)
    if (closed !== undefined) throw new Error(`Cannot restart broker ${nodeId}: cluster is closed`)
    await control.restart(nodeId).catch(rethrowWithLog)
  }

  function startService(name: string, config: ServiceConfig = {}): Promise<Service> {
    const settings = Object.entries(config).map(([key, value]) => `${key}=${value}`)
    return services.start(name, settings).catch(rethrowWithLog)
  }

  async function close(): Promise<void> {
    closed ??= cluster[Symbol.asyncDispose]()
    await closed
  }

  return {
    bootstrap,
    brokers,
    directory,
    broker,
    kill,
    stop,
    restart,
    startService,
    close,
    [Symbol.asyncDispose]: close,
  }
}

/** Skips work at the first start that a test cluster does not need. Durability is unaffected. */
function quickStartConfig(brokers: number): BrokerConfig {
  return {
    // A broker fills three journal files with zeros, by default 48 MiB. It adds more under load.
    'naru.journal.file.bytes': 1 << 20,
    // If every broker is a voter, no other node can hold the metadata of an earlier quorum.
    'naru.quorum.await.survivors': brokers > maxVoters,
  }
}

function toSettings(config: BrokerConfig): string[] {
  return Object.entries(config).map(([name, value]) => {
    if (managedConfigs.has(name)) {
      throw new RangeError(`Cannot set ${name}=${value}: startCluster assigns this config`)
    }
    return `${name}=${value}`
  })
}

function checkRange(name: string, value: number, max: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= max) return
  throw new RangeError(`${name} must be an integer from 1 to ${max}, got ${value}`)
}

/** Test runners print an error's message but not its hint, which holds the process's log. */
function rethrowWithLog(error: unknown): never {
  throw error instanceof Failure ? new Error(`${error.message}\n${error.hint}`) : error
}
