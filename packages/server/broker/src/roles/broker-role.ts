/**
 * Checks a broker's `process.roles` against the cluster's metadata, and reports its role and static
 * configs there. A dedicated controller does not have the brokers' config files, but needs some of
 * their values, such as the defaults for topics.
 */
import { sleep } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import {
  inheritedKeys,
  isBrokerOnly,
  type MetadataRecord,
  needsReport,
  remoteStorageKey,
  rolesKey,
  schemaRegistryKey,
  validateNotController,
} from '@naru/metadata'
import { isError } from '@naru/model'
import type { BrokerContext } from '../context.ts'
import { bootstrapUsers } from '../security/bootstrap-users.ts'
import type { NodeRole } from './node-role.ts'
import { roleError } from './role-error.ts'

const retryBackoffMs = 200

const triggers: ReadonlySet<MetadataRecord['type']> = new Set([
  'broker',
  'controller',
  'feature',
  'staticConfigs',
  'unregisterBroker',
  'unregisterController',
])

export class BrokerRole implements NodeRole, Disposable {
  readonly #context: BrokerContext
  readonly #metadata: MetadataRuntime
  readonly #directoryId: string
  #isReporting = false
  #isStopped = false

  constructor(context: BrokerContext, metadata: MetadataRuntime, directoryId: string) {
    this.#context = context
    this.#metadata = metadata
    this.#directoryId = directoryId
  }

  /** Rejects before it changes anything if this node cannot be a broker, or not only a broker. */
  async start(): Promise<void> {
    const { nodeId, role } = this.#context.config
    const { image } = this.#metadata
    const collision = validateNotController(image, { nodeId, directoryId: this.#directoryId })
    if (collision !== undefined) throw roleError(collision.message, 'Use another node.id')
    if (role === 'broker') this.#validateNotVoter()
    await this.#createFirstUsers()
    await this.#report()
  }

  onMetadataRecords(records: readonly MetadataRecord[]): void {
    if (records.some(({ type }) => triggers.has(type))) this.#report().catch(this.#context.onFatal)
  }

  leave(): Promise<void> {
    return this.#metadata.membership.leave()
  }

  [Symbol.dispose](): void {
    this.#isStopped = true
  }

  #validateNotVoter(): void {
    const { config, logger } = this.#context
    const { nodeId } = config
    const { image, voterIds } = this.#metadata
    if (!voterIds.includes(nodeId) && !image.pendingVoters.has(nodeId)) return
    const message = `Node ${nodeId} is a voter, so process.roles must include controller, got broker`
    // Early versions let a node with `process.roles=broker` vote, and it keeps its vote through an
    // upgrade. If the metadata already has that role, the node starts, so that the vote is not
    // lost.
    if (isBrokerOnly(image, nodeId)) logger.warn('role-ignored', { message })
    else throw roleError(message, 'Restore process.roles, or first run naru quorum move')
  }

  /** Creates the initial users of a cluster whose dedicated controller was not given them. */
  async #createFirstUsers(): Promise<void> {
    const { config, clock, random } = this.#context
    const { image } = this.#metadata
    const isNeeded = () =>
      image.controllers.size > 0 &&
      image.brokers.size + image.topics.size + image.scramCredentials.size === 0
    const upsertions = isNeeded() ? await bootstrapUsers(config, random) : []
    const command = { type: 'alterScramCredentials', deletions: [], upsertions } as const
    while (upsertions.length > 0 && isNeeded() && isError(await this.#metadata.submit(command)))
      await sleep(clock, retryBackoffMs)
  }

  /** Resolves once the metadata has this broker's static configs, or another call reports them. */
  async #report(): Promise<void> {
    if (this.#isReporting) return
    this.#isReporting = true
    const { config, clock } = this.#context
    const node = { nodeId: config.nodeId, metadataDirectory: this.#directoryId }
    for (;;) {
      const report = { ...node, configs: this.#staticConfigs() }
      if (this.#isStopped || !needsReport(this.#metadata.image, report)) break
      const result = await this.#metadata.submit({ type: 'reportStaticConfigs', ...report })
      if (isError(result)) await sleep(clock, retryBackoffMs)
    }
    this.#isReporting = false
  }

  /** Without dedicated controllers, only the role matters to other nodes. */
  #staticConfigs(): { name: string; value: string }[] {
    const { config } = this.#context
    const entries: [string, string][] = config.role === 'broker' ? [[rolesKey, 'broker']] : []
    if (this.#metadata.image.controllers.size > 0) {
      for (const key of inheritedKeys) if (config.isSet(key)) entries.push([key, config.text(key)])
      if (config.text(schemaRegistryKey) !== '') entries.push([schemaRegistryKey, ''])
      if (config.get(remoteStorageKey)) entries.push([remoteStorageKey, 'true'])
      entries.push(...config.topicDefaults)
    }
    return entries.map(([name, value]) => ({ name, value }))
  }
}
