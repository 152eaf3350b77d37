/** Reads and alters the offsets of connectors (KIP-875). */
import { sleep } from '@naru/base'
import { formatPartition, NaruError, type TopicPartition } from '@naru/client'
import type { SourceOffset } from '@naru/connect-api'
import { isError, kafkaErrors } from '@naru/model'
import { HttpError } from '@naru/service-kit'
import type { WorkerContext } from '../config/worker-keys.ts'
import type { StoredConnector } from '../storage/config-state.ts'
import { traceOf } from '../tasks/failures.ts'
import { sinkGroupOf } from '../tasks/task.ts'
import type { Connectors } from './connectors.ts'
import { readStoredOffsets } from './stored-offsets.ts'
import type { WorkerDependencies } from './worker.ts'
import { fenceProducers } from './zombie-fencing.ts'

const pollIntervalMs = 50

/** Sink offsets have the shape of source offsets, with Kafka's `kafka_*` fields. */
export class OffsetAdmin {
  readonly #context: WorkerContext
  readonly #dependencies: WorkerDependencies
  readonly #connectors: Connectors

  constructor(context: WorkerContext, dependencies: WorkerDependencies, connectors: Connectors) {
    this.#context = context
    this.#dependencies = dependencies
    this.#connectors = connectors
  }

  async list(name: string, signal: AbortSignal): Promise<SourceOffset[]> {
    const connector = this.#connectors.get(name)
    if (await this.#isSource(connector))
      return (await this.#sourceOffsets(connector, signal)).list()
    const committed = await this.#context.client.admin.groups.offsets(sinkGroupOf(connector.config))
    return committed.map(({ topic, partition, offset }) => ({
      partition: { kafka_topic: topic, kafka_partition: partition },
      offset: { kafka_offset: offset },
    }))
  }

  /** Without `changes`, deletes all offsets. The connector must be stopped. */
  async alter(
    name: string,
    changes: readonly SourceOffset[] | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, config } = this.#context
    const { configs } = this.#dependencies
    await configs.topic.catchUp(signal)
    // A task that is still stopping would overwrite the offsets with its last commit.
    while (this.#requireStopped(name) && this.#connectors.hasTasks(name)) {
      await sleep(clock, pollIntervalMs, signal)
      signal.throwIfAborted()
    }
    const connector = this.#connectors.get(name)
    const isSource = await this.#isSource(connector)
    if (isSource && changes === undefined) await this.#requireCleanReset(connector)
    if (isSource && config['exactly.once.source.support'] === 'enabled') {
      await fenceProducers(this.#context, configs.state, name)
    }
    const offsets =
      changes ??
      (await this.list(name, signal)).map(({ partition }) => ({ partition, offset: null }))
    if (isSource) return (await this.#sourceOffsets(connector, signal)).write(offsets)
    await this.#requireEffect(connector, offsets, signal)
    await this.#alterGroup(sinkGroupOf(connector.config), offsets)
  }

  /** Refuses a reset after which the topics would keep the rows that were deleted meanwhile. */
  async #requireCleanReset({ name, config }: StoredConnector): Promise<void> {
    const { planner, statuses } = this.#dependencies
    const { plan } = await planner.validate(config)
    if (plan?.type !== 'source' || !plan.connector.copiesWithoutDeletes?.(plan.config)) return
    const { admin } = this.#context.client
    const found = await Promise.all(statuses.topics(name).map((topic) => admin.findTopic(topic)))
    const topics = found.flatMap((topic) => topic?.name ?? [])
    if (topics.length === 0) return
    throw new HttpError(
      409,
      `After a reset, connector ${name} would copy the existing rows, and leave those that were deleted meanwhile in ${topics.slice(0, 10).join(', ')}. Delete its topics and the copies of them first. To accept that instead, PATCH its offsets to null`,
    )
  }

  /** Refuses a change that the offsets in a sink's target system would override. */
  async #requireEffect(
    stored: StoredConnector,
    changes: readonly SourceOffset[],
    signal: AbortSignal,
  ): Promise<void> {
    const { plan } = await this.#dependencies.planner.validate(stored.config)
    if (plan?.type !== 'sink' || !plan.connector.storesOffsets) return
    const wanted = new Map(changes.map(parseSinkOffset).map((it) => [formatPartition(it), it]))
    const partitions = [...wanted.values()].map(({ topic, partition }) => ({ topic, partition }))
    const subject = `Connector ${stored.name} keeps its offsets in its target system`
    const kept = await readStoredOffsets(this.#context, { stored, plan }, partitions, signal).catch(
      (error) => {
        signal.throwIfAborted()
        throw new HttpError(409, `${subject}, and cannot read them: ${traceOf(error, plan.redact)}`)
      },
    )
    const overriding = kept.find((it) => it.offset !== wanted.get(formatPartition(it))?.offset)
    if (overriding === undefined) return
    throw new HttpError(
      409,
      `${subject}, where ${formatPartition(overriding)} is at ${overriding.offset}, so this change would have no effect. Remove them there first, as "Guarantee" in the connector's reference describes`,
    )
  }

  #requireStopped(name: string): true {
    if (this.#connectors.get(name).targetState === 'STOPPED') return true
    throw new HttpError(
      400,
      `Connector ${name} must be stopped before its offsets can be changed; use PUT /connectors/${name}/stop`,
    )
  }

  async #isSource({ name, config }: StoredConnector): Promise<boolean> {
    const { type } = await this.#dependencies.planner.describe(config)
    if (type === 'unknown')
      throw new HttpError(400, `The class of connector ${name} is not installed`)
    return type === 'source'
  }

  async #sourceOffsets({ name, config }: StoredConnector, signal: AbortSignal) {
    const offsets = await this.#dependencies.offsets.of(
      name,
      config['offsets.storage.topic']?.trim() ?? '',
    )
    await offsets.catchUp(signal)
    return offsets
  }

  async #alterGroup(groupId: string, changes: readonly SourceOffset[]): Promise<void> {
    const { groups } = this.#context.client.admin
    const parsed = changes.map(parseSinkOffset)
    const deleted = parsed.filter(({ offset }) => offset === undefined)
    try {
      await groups.commit(
        groupId,
        parsed.flatMap(({ offset, ...partition }) =>
          offset === undefined ? [] : { ...partition, offset, leaderEpoch: -1, metadata: '' },
        ),
      )
      for (const outcome of deleted.length === 0
        ? []
        : await groups.deleteOffsets(groupId, deleted)) {
        if (outcome.errorCode === 0) continue
        throw new HttpError(
          409,
          `Cannot delete the offset of ${formatPartition(outcome)}: ${outcome.errorMessage}`,
        )
      }
    } catch (error) {
      if (!NaruError.is(error) || error.isRetriable) throw error
      if (!isError(error.kafka, kafkaErrors.GROUP_ID_NOT_FOUND))
        throw new HttpError(409, error.message)
    }
  }
}

function parseSinkOffset({
  partition: source,
  offset,
}: SourceOffset): TopicPartition & { offset?: bigint } {
  const { kafka_topic: topic, kafka_partition: partition } = source
  const position = offset === null ? '0' : String(offset['kafka_offset'])
  if (
    typeof topic !== 'string' ||
    !/^\d{1,9}$/.test(String(partition)) ||
    !/^\d{1,18}$/.test(position)
  ) {
    throw new HttpError(
      400,
      'A sink offset needs the partition {kafka_topic, kafka_partition}, and the offset {kafka_offset} or null',
    )
  }
  return {
    topic,
    partition: Number(partition),
    ...(offset !== null && { offset: BigInt(position) }),
  }
}
