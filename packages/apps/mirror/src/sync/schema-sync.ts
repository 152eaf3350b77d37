/**
 * Copies schemas into the topic of the target's registry, which may be running. The mirror writes
 * like one more instance of that registry: both fence each other, and read before they decide.
 */
import type { Client } from '@naru/client'
import { CompactedTopic, FencedWriter, type StoreRecord } from '@naru/service-kit'
import { schemasTopic } from '../definition.ts'
import { messageOf } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { mergeSchemas, SchemaLog } from './schema-merge.ts'
import { optionalStep } from './warnings.ts'

const isolationLevel = 'read_committed'

/** The last successful pass of each mirror. It need not be repeated while `inputs` are the same. */
const lastPasses = new WeakMap<Mirror, { inputs: string; warnings: string[] }>()

/** Returns warnings. */
export function syncSchemas(mirror: Mirror): Promise<string[]> {
  return optionalStep('Schemas are not copied', [], () => copySchemas(mirror))
}

async function copySchemas(mirror: Mirror): Promise<string[]> {
  const source = await mirror.source()
  const topicIdIn = async ({ admin }: Client) =>
    (await admin.listTopics()).find(({ name }) => name === schemasTopic)?.topicId
  const topicId = await topicIdIn(source)
  if (topicId === undefined) return []
  const end = (await source.offsets(schemasTopic, 'latest', [0], isolationLevel)).get(0) ?? 0n
  const inputs = [topicId, end, await topicIdIn(mirror.context.target)].join()
  const last = lastPasses.get(mirror)
  if (last?.inputs === inputs) return last.warnings
  const originals = new SchemaLog()
  const range = { partitions: [0], from: 'earliest', until: end, isolationLevel } as const
  for await (const { key, value, offset } of source.consume(schemasTopic, range))
    originals.apply({ key: String(key), value: value && String(value) }, offset)
  if (originals.entries.size > 0) await write(mirror, originals, { topicId, end })
  const warnings = originals.hasUnsupportedRecords
    ? ["The target's registry skips the source's records of unsupported types"]
    : []
  lastPasses.set(mirror, { inputs, warnings })
  return warnings
}

async function write(
  { context }: Mirror,
  originals: SchemaLog,
  { topicId, end }: { topicId: string; end: bigint },
): Promise<void> {
  const { target: client, clock, logger, replicationFactor } = context
  // Registries ignore NOOP records. This one commits together with the records that it counts.
  const checkpointKey = noopKey(`__naru_mirror_${topicId}`)
  const copies = new SchemaLog()
  let from = 0n
  const apply = (record: StoreRecord, offset: bigint) => {
    if (record.key === checkpointKey) from = BigInt(JSON.parse(record.value ?? '{}').offset ?? 0)
    else copies.apply(record, offset)
  }
  const options = { name: schemasTopic, replicationFactor, apply }
  await using topic = await CompactedTopic.open({ client, clock, logger }, options)
  const update = () => {
    // The source's topic may have been truncated by a failback or an unclean election.
    const records = changesOf(originals, copies, from > end ? 0n : from)
    const checkpoint = { key: checkpointKey, value: JSON.stringify({ offset: Number(end) }) }
    return { records: records.length > 0 ? [...records, checkpoint] : [], result: undefined }
  }
  // Fences the registry only if there is something to write.
  if (update().records.length === 0) return
  const barrier = { key: noopKey(null), value: null }
  await using writer = new FencedWriter(client, topic, { barrier, checkLeadership() {} })
  await writer.write(update)
}

function changesOf(originals: SchemaLog, copies: SchemaLog, from: bigint): StoreRecord[] {
  try {
    return mergeSchemas(originals, copies, from)
  } catch (cause) {
    throw new Error(
      `Cannot copy the schemas: ${messageOf(cause)}. See docs/reference/services/mirror.md#schemas`,
      { cause },
    )
  }
}

function noopKey(subject: string | null): string {
  return JSON.stringify({ keytype: 'NOOP', subject, magic: 0 })
}
