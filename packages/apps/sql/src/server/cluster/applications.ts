/**
 * Names and cleans up the Streams applications that run queries. Each has a consumer group,
 * internal topics and a state directory, all named by its application id. An *orphan* is what
 * remains of an application whose query no longer exists.
 */
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { escapeFileName, sleep, unescapeFileName } from '@naru/base'
import { NaruError } from '@naru/client'
import { isError, kafkaErrors } from '@naru/model'
import { protectTopic } from '@naru/service-kit'
import { resetApplication } from '@naru/streams'
import { namePrefix, type SqlContext } from '../config.ts'

const removalRetryMs = 200
/** A younger application may belong to a query that is starting, and has not joined its group. */
const minOrphanAgeMs = 60_000
const manifestSuffix = '-streams-manifest'

export class Applications {
  readonly #context: SqlContext
  readonly #prefix: string
  readonly #stateDir: string
  readonly #serverToken: string

  constructor(context: SqlContext) {
    this.#context = context
    this.#serverToken = context.random.uint32().toString(36)
    this.#prefix = `${namePrefix(context.config)}query.`
    this.#stateDir = context.config['ksql.streams.state.dir']
  }

  /** The id ends with the creation time, which `removeOrphans` reads, and a random number. */
  newId(queryId: string): string {
    const { clock, random } = this.#context
    const name = queryId.replace(/\W/g, '_').slice(0, 80)
    return `${this.#prefix}${name}.${clock.now().toString(36)}.${random.uint32().toString(36)}`
  }

  /** Tells this server's member of the application's group from those of the others. */
  clientIdOf(applicationId: string): string {
    return `${applicationId}-${this.#serverToken}`
  }

  /** Removes the member of a thread that has ended, for which the group would otherwise wait. */
  async leave(applicationId: string): Promise<void> {
    const { groups } = this.#context.client.admin
    try {
      const { members } = await groups.describe(applicationId)
      const own = members.filter(({ clientId }) => clientId === this.clientIdOf(applicationId))
      if (own.length > 0) await groups.removeMembers(applicationId, own)
    } catch (error) {
      // A failure only delays the rebalance until the member's session expires.
      if (!NaruError.is(error)) throw error
    }
  }

  /**
   * Protects the state of a persistent query, whose input may have expired. Never rejects.
   *
   * Topics with the cleanup policy `delete` stay unprotected: repartition topics, and the
   * changelogs of windows. They have no retention, so they would grow for good if the query could
   * not delete the records that it no longer needs.
   */
  async protect(applicationId: string, signal: AbortSignal): Promise<void> {
    const { logger } = this.#context
    const client = this.#context.client.withSignal(signal)
    try {
      for (const { name } of await client.admin.listTopics()) {
        if (signal.aborted) return
        const isState = name.endsWith('-changelog') || name.endsWith(manifestSuffix)
        if (!isState || !name.startsWith(`${applicationId}-`)) continue
        const configs = await client.admin.describeTopicConfigs(name)
        const policy = configs.find((it) => it.name === 'cleanup.policy')?.value
        if (policy === 'compact') await protectTopic({ client, logger }, name)
      }
    } catch (err) {
      if (!signal.aborted) logger.warn('query-unprotected', { applicationId, err })
    }
  }

  /** Deletes the local state, group and internal topics. Waits for other servers to leave. */
  async remove(applicationId: string): Promise<void> {
    const { clock, config, logger, signal } = this.#context
    const deadline = clock.monotonic() + 2 * config['ksql.streams.session.timeout.ms']
    for (;;) {
      try {
        return await this.#delete(applicationId)
      } catch (err) {
        if (signal.aborted || clock.monotonic() > deadline) {
          return logger.warn('query-cleanup-failed', { applicationId, err })
        }
      }
      await sleep(clock, removalRetryMs, signal)
    }
  }

  /**
   * Removes what servers left behind when they crashed. `findLive` is called after the listing, so
   * that a query that is created in between is not mistaken for an orphan.
   */
  async removeOrphans(findLive: () => Promise<ReadonlySet<string>>): Promise<void> {
    const { client, clock } = this.#context
    const manifests = (await client.admin.listTopics())
      .filter(({ name }) => name.endsWith(manifestSuffix))
      .map(({ name }) => name.slice(0, -manifestSuffix.length))
    const directories = await readdir(this.#stateDir).catch(() => [])
    const local = directories.flatMap((name) => unescapeFileName(name) ?? [])
    const live = await findLive()
    for (const id of new Set([...manifests, ...local]).difference(live)) {
      const createdAt = Number.parseInt(id.split('.').at(-2) ?? '', 36)
      if (!id.startsWith(this.#prefix) || !(clock.now() - createdAt > minOrphanAgeMs)) continue
      // `live` lacks the push queries of other servers. Deleting one of those fails harmlessly,
      // because its group has a member.
      await this.#delete(id).catch(() => {})
    }
  }

  async #delete(applicationId: string): Promise<void> {
    const { client } = this.#context
    const ignoreMissing = (error: unknown) => {
      if (!NaruError.is(error) || !isError(error.kafka, kafkaErrors.GROUP_ID_NOT_FOUND)) throw error
    }
    await resetApplication(client, applicationId, { deleteProtected: true }).catch(ignoreMissing)
    await client.admin.groups.delete(applicationId).catch(ignoreMissing)
    await rm(join(this.#stateDir, escapeFileName(applicationId)), { recursive: true, force: true })
  }
}
