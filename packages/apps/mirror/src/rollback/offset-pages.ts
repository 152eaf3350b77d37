/**
 * Stores the map from Naru's offsets to Kafka's during a rollback to Apache Kafka (offset-map.ts).
 * The newest entries are in each partition's checkpoint. Older ones are moved into pages, whose
 * *address* is their offset in their topic.
 */
import type { Transaction } from '@naru/client'
import { batchApi, readPages } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { compileParser } from '@naru/service-kit'
import type { MirroredPartition } from '../copy/strategy.ts'
import { hasKafkaError } from '../errors.ts'
import type { WorkerContext } from '../mirror.ts'
import {
  checkpointOf,
  type Fork,
  forkOf,
  type OffsetPage,
  offsetPageShape,
  partitionKey,
} from '../store.ts'
import { offsetMapTopic, type ReadPage, translateExactly } from './offset-map.ts'

const retentionDays = 30
const at = { topic: offsetMapTopic, partition: 0 }
const parsePage = compileParser(offsetPageShape)

export async function createOffsetMapTopic({ target, replicationFactor }: WorkerContext) {
  const configs = {
    'cleanup.policy': 'delete',
    'retention.bytes': '-1',
    'retention.ms': String(retentionDays * 86_400_000),
    'unclean.leader.election.enable': 'false',
  }
  await target.admin
    .createTopic(offsetMapTopic, { partitions: 1, maxReplicas: replicationFactor, configs })
    .catch((error: unknown) => {
      if (!hasKafkaError(error, kafkaErrors.TOPIC_ALREADY_EXISTS)) throw error
    })
}

export function pageWriter(transaction: Transaction, key: string) {
  return async (page: OffsetPage) =>
    Number((await transaction.send({ ...at, key, value: JSON.stringify(page) })).offset)
}

/** Translates by the partition's current checkpoint, and reads each page at most once. */
export function translatorOf(context: WorkerContext, { link, partition }: MirroredPartition) {
  const head = checkpointOf(context.store, link, partition) as OffsetPage
  const fork = forkOf(link, partition) as Fork
  const read = pageReader(context, partitionKey(link, partition))
  const pages = new Map<number, OffsetPage>()
  const readOnce = async (address: number) => {
    const page = pages.get(address) ?? (await read(address))
    pages.set(address, page)
    return page
  }
  return async (offset: bigint) =>
    BigInt(await translateExactly(head, { fork, offset: Number(offset) }, readOnce))
}

/** Reads the pages of the checkpoint with this key. */
export function pageReader({ target }: WorkerContext, key: string): ReadPage {
  return async (address) => {
    const offset = BigInt(address)
    // The page is committed, but another open transaction could hide it from `read_committed`.
    const options = { isolationLevel: 'read_uncommitted', maxBytes: 1, skipsDeleted: true } as const
    const range = { ...at, from: offset, to: offset + 1n }
    const [fetched] = await Array.fromAsync(readPages(target[batchApi].logs, range, options))
    const record = fetched?.records[0]
    if (String(record?.key) === key) return parsePage(JSON.parse(String(record?.value)))
    throw new Error(`Topic ${offsetMapTopic} no longer has the page at offset ${offset}`)
  }
}
