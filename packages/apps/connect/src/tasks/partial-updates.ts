/**
 * An update that omits unchanged values, as PostgreSQL's log does with large ones, makes sense only
 * after the row's earlier records. Compaction removes those, without a gap that a consumer sees.
 */
import { type ConsumedRecord, formatPartition, NaruError } from '@naru/client'
import { ConnectError, type SinkRecord } from '@naru/connect-api'
import { isStruct } from '@naru/data'
import type { TaskRun } from './task.ts'

/**
 * A reload is requested only for an older record, so that a sink which follows a topic without a
 * compaction lag does not request one at each such update.
 */
const minAgeMs = 24 * 3_600_000

export class PartialUpdates {
  readonly #run: Pick<TaskRun, 'client' | 'clock'>
  readonly #decode: (record: ConsumedRecord) => Promise<SinkRecord>
  /** By topic, the age from which records may be compacted. */
  readonly #lags = new Map<string, Promise<number>>()

  constructor(
    run: Pick<TaskRun, 'client' | 'clock'>,
    decode: (record: ConsumedRecord) => Promise<SinkRecord>,
  ) {
    this.#run = run
    this.#decode = decode
  }

  /** The partial updates whose earlier records may be gone. */
  async *orphansIn(records: readonly ConsumedRecord[]): AsyncGenerator<ConsumedRecord> {
    const nowMs = this.#run.clock.now()
    const limit = BigInt(Math.floor(nowMs - minAgeMs))
    for (const record of records) {
      const { topic, timestamp, headers, value } = record
      if (timestamp > limit || value === null) continue
      if (!headers.some(({ key }) => key === '__naru.unavailable')) continue
      const lagMs = await this.#lags.getOrInsertComputed(topic, () => this.#lagOf(topic))
      if (nowMs - Number(timestamp) < lagMs) continue
      const event = (await this.#decode(record)).value.value
      if (!isStruct(event) || event['op'] !== 'd') yield record
    }
  }

  /** Infinite for a topic that is not compacted, or that the task may not describe. */
  async #lagOf(name: string): Promise<number> {
    const described = await this.#run.client.admin.configs
      .describe({ kind: 'topic', name }, ['cleanup.policy', 'min.compaction.lag.ms'])
      .catch((error) => {
        if (NaruError.is(error) && error.kafka?.name === 'TOPIC_AUTHORIZATION_FAILED') return []
        throw error
      })
    const configs = new Map(described.map((it) => [it.name, String(it.value)]))
    const isCompacted = configs.get('cleanup.policy')?.includes('compact')
    return isCompacted ? Number(configs.get('min.compaction.lag.ms')) : Infinity
  }
}

export function orphanError(record: ConsumedRecord): ConnectError {
  return new ConnectError(
    `The update at offset ${record.offset} of ${formatPartition(record)} omits values, and compaction may have removed the records that had them`,
    {
      hint: 'Set consumer.override.auto.offset.reset=earliest to continue without them, and run naru connect verify --repair.',
    },
  )
}
