/** What a dedicated controller runs besides the metadata log: its registration and its storage. */
import { Cluster, fetchStorageStatus, usesRemoteStorage } from '@naru/admin'
import { type Address, sleep } from '@naru/base'
import { type MetadataRuntime, SessionError } from '@naru/consensus'
import { isControllerRegistered, validateController } from '@naru/metadata'
import { diskCollector } from '@naru/metrics'
import { isError, kafkaErrors } from '@naru/model'
import type { BrokerContext } from '../context.ts'
import type { BrokerStorage } from '../storage/broker-storage.ts'
import type { StorageStamps } from '../storage/storage-stamps.ts'
import type { NodeRole } from './node-role.ts'
import { roleError } from './role-error.ts'

const retryBackoffMs = 200
const unregisterTimeoutMs = 2_000

interface Dependencies {
  readonly metadata: MetadataRuntime
  readonly directoryId: string
  readonly storage: BrokerStorage
  readonly stamps: StorageStamps
  readonly disposables: AsyncDisposableStack
}

export function controllerRegistration(
  { config: { nodeId }, features }: Pick<BrokerContext, 'config' | 'features'>,
  metadataDirectory: string,
  { host, port }: Address,
) {
  return { nodeId, metadataDirectory, host, port, features }
}

export class ControllerRole implements NodeRole {
  readonly #context: BrokerContext
  readonly #dependencies: Dependencies
  readonly #registration: ReturnType<typeof controllerRegistration>
  #state: 'registering' | 'registered' | 'stopped' = 'registering'

  constructor(context: BrokerContext, dependencies: Dependencies) {
    const { directoryId, metadata } = dependencies
    this.#context = context
    this.#dependencies = dependencies
    this.#registration = controllerRegistration(context, directoryId, metadata.internalAddress)
  }

  /** Rejects before it changes the directories if this node cannot be a dedicated controller. */
  async start(): Promise<void> {
    const { config, clock, fileSystem, diskReserves, health, metrics } = this.#context
    const { metadata, storage, stamps, disposables } = this.#dependencies
    health.stage = 'joining'
    this.#validate()
    await storage.claim(metadata.image)
    const reserve = diskReserves.get(config.metadataDir)
    disposables.defer(() => reserve?.stop())
    await reserve?.start()
    const directories = [{ path: config.metadataDir, offline: undefined }]
    metrics.attachDisks(diskCollector({ clock, fileSystem, directories, failedPaths: [] }))
    await this.#register()
    await stamps.onRegistered(metadata)
    const sources = { metadata, operations: this.#context.operations }
    const storageProblems = async () =>
      usesRemoteStorage(metadata.image) ? (await fetchStorageStatus(sources)).problems : []
    health.onJoined({ metadata, cluster: new Cluster(metadata), storageProblems })
  }

  /** Registers again if this running controller was unregistered or replaced. */
  onMetadataRecords(): void {
    if (this.#state === 'registered' && !this.#isRegistered)
      this.#register().catch(this.#context.onFatal)
  }

  /** A controller without a vote unregisters, so that it does not hold back feature upgrades. */
  async leave(): Promise<void> {
    this.#state = 'stopped'
    const { metadata } = this.#dependencies
    const { nodeId } = this.#registration
    if (!this.#isRegistered || metadata.voterIds.includes(nodeId)) return
    await metadata.submit({ type: 'unregisterBroker', nodeId }, unregisterTimeoutMs)
  }

  get #isRegistered(): boolean {
    return isControllerRegistered(this.#dependencies.metadata.image, this.#registration)
  }

  #validate(): void {
    const rejection = validateController(this.#dependencies.metadata.image, this.#registration)
    if (rejection === undefined) return
    if (!isError(rejection, kafkaErrors.INVALID_REGISTRATION)) throw new SessionError(rejection)
    throw roleError(
      rejection.message,
      'Give a new controller its own node.id and directory. To keep this broker, restore its process.roles and listeners',
    )
  }

  /** Waits for a quorum indefinitely, but for a predecessor only until it must have timed out. */
  async #register(): Promise<void> {
    const { config, clock, logger } = this.#context
    const { metadata } = this.#dependencies
    const command = { ...this.#registration, isPreviousUnresponsive: false }
    const maxRejections = 50 + config.get('broker.session.timeout.ms') / retryBackoffMs
    this.#state = 'registering'
    for (let rejections = 0; this.#state === 'registering'; await sleep(clock, retryBackoffMs)) {
      const result = await metadata.submit({ type: 'registerController', ...command })
      if (!isError(result)) break
      logger.warn('registration-rejected', { reason: result.message })
      if (isError(result, kafkaErrors.REQUEST_TIMED_OUT)) continue
      const isDuplicate = isError(result, kafkaErrors.DUPLICATE_BROKER_REGISTRATION)
      if (!isDuplicate || ++rejections >= maxRejections) throw new SessionError(result)
    }
    if (this.#state === 'registering') this.#state = 'registered'
  }
}
