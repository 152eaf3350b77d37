/**
 * Estimates how many records and bytes a planned change would delete now, for example by shortening
 * a retention or deleting a topic. The plan shows the numbers to the user.
 */
import { mapConcurrently } from '@naru/async'
import { type Client, NaruError } from '@naru/client'
import { systemClock } from '@naru/platform'
import type { Loss } from '../plan/change.ts'
import { concurrency } from './session.ts'

/** Undefined if it could not be measured. */
export interface Estimate {
  /** Counts offsets, so compacted records and transaction markers are included. */
  readonly records?: bigint | undefined
  /** The size of one replica on a broker's disk. */
  readonly bytes?: bigint | undefined
}

type Sizes = ReadonlyMap<string, bigint>

const orUndefined = (error: unknown) => (NaruError.is(error) ? undefined : Promise.reject(error))

function sum(parts: readonly (bigint | undefined)[]): bigint | undefined {
  if (parts.includes(undefined)) return undefined
  return (parts as bigint[]).reduce((total, part) => total + (part > 0n ? part : 0n), 0n)
}

export async function estimate(client: Client, losses: readonly Loss[]) {
  const sizes = losses.length === 0 ? new Map() : await readSizes(client)
  const entries = await mapConcurrently(losses, concurrency, async (loss) => {
    const measured = await measure(client, loss, sizes).catch(orUndefined)
    return [loss, measured ?? {}] as const
  })
  return new Map<Loss, Estimate>(entries)
}

/** By `topic-partition`, the size of the largest replica. */
async function readSizes({ admin }: Client): Promise<Sizes> {
  const sizes = new Map<string, bigint>()
  const { brokers } = await admin.cluster.describe()
  for (const { nodeId } of brokers.filter(({ isFenced }) => !isFenced)) {
    const directories = (await admin.cluster.logDirectories(nodeId).catch(orUndefined)) ?? []
    for (const { topic, partition, sizeBytes } of directories.flatMap(({ replicas }) => replicas)) {
      const key = `${topic}-${partition}`
      if (sizeBytes >= (sizes.get(key) ?? 0n)) sizes.set(key, sizeBytes)
    }
  }
  return sizes
}

async function measure(client: Client, loss: Loss, sizes: Sizes): Promise<Estimate | undefined> {
  const { topic, keptMs, keptBytes } = loss
  const view = await client.admin.findTopic(topic)
  if (view === undefined) return undefined
  const ids = view.partitions.map(({ partition }) => partition)
  const excess = ids.map((id) => {
    const size = sizes.get(`${topic}-${id}`)
    return size === undefined ? undefined : size - BigInt(keptBytes ?? 0)
  })
  if (keptBytes !== undefined) return { bytes: sum(excess) }
  const bounds = await client.admin.availableOffsets(view)
  const timestamp = BigInt(Math.max(0, Math.floor(systemClock.now() - (keptMs ?? 0))))
  const firstKept = keptMs === undefined ? undefined : await client.offsets(topic, { timestamp })
  const counts = ids.map((id) => {
    const { start, end } = bounds.get(id) ?? {}
    if (start === undefined || end === undefined) return undefined
    const kept = firstKept?.get(id) ?? -1n
    return (kept < 0n ? end : kept) - start
  })
  return { records: sum(counts), bytes: keptMs === undefined ? sum(excess) : undefined }
}
