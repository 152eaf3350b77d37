import type { BrokerHealth } from '@naru/admin'
import type {
  ByteTransport,
  Clock,
  FileSystem,
  Logger,
  MemoryPool,
  MessageNetwork,
  ObjectStore,
  Random,
  Supervisor,
} from '@naru/base'
import type { Compactor } from '@naru/log'
import type { CheckedClock, SupportedFeature } from '@naru/metadata'
import type { BrokerMetrics } from '@naru/metrics'
import type { PipelineOptions, RequestPipeline } from '@naru/pipeline'
import type { MemoryUsage } from '@naru/platform'
import type { ContactMonitor } from '@naru/replication'
import type { BrokerOperations } from '@naru/rpc/operations'
import type { ClientPolicy } from './access/client-policy.ts'
import type { BrokerConfig } from './config/config.ts'
import type { Resources } from './resources/resources.ts'
import type { BrokerSecurity } from './security/security.ts'
import type { TestHooks } from './test-hooks.ts'

export interface BrokerOptions extends PipelineOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly random: Random
  readonly fileSystem: FileSystem
  /** Transport for client connections. */
  readonly transport: ByteTransport
  /** Inter-broker network. Undefined for a standalone broker. */
  readonly network: MessageNetwork | undefined
  /** Must match the listeners of `config`. The broker disposes of it. */
  readonly security: BrokerSecurity
  /** The kernel's current boot id. Empty if unknown, which is treated as a reboot. */
  readonly bootId: string
  /** The process's file descriptor limit. */
  readonly maxDescriptors: number
  /** Reads the memory usage of the container. Undefined without a limit. */
  readonly readMemoryUsage?: (() => Promise<MemoryUsage>) | undefined
  /** Frees dead buffers at once. Undefined without a memory limit. */
  readonly reclaimBuffers?: (() => void) | undefined
  /** Feature levels that this build supports. */
  readonly features: readonly SupportedFeature[]
  readonly logger: Logger
  /** Opens a compactor that runs off the event loop. */
  readonly openCompactor: () => Compactor
  /** The store of tiered storage, if that is enabled. The broker disposes of it. */
  readonly objectStore?: (ObjectStore & AsyncDisposable) | undefined
  /** Called after a fatal error. The process must exit. */
  readonly onFatal: (error: unknown) => void
  /** Set if this broker is one of several shards, which share an HTTP endpoint. */
  readonly supervisor?: Supervisor | undefined
  readonly testHooks?: TestHooks
}

/** The options plus the resources shared by all broker components. */
export interface BrokerContext extends BrokerOptions, Resources {
  /** Tells the majority's time while the machine's clock is wrong. */
  readonly clock: Clock
  readonly clusterTime: CheckedClock
  readonly memory: MemoryPool
  readonly pipeline: RequestPipeline
  readonly policy: ClientPolicy
  readonly health: BrokerHealth
  readonly metrics: BrokerMetrics
  readonly operations: BrokerOperations
  readonly contact: ContactMonitor
}
