/** Lists the connectors, SQL objects and schemas that only the source's services have. */
import type { Client } from '@naru/client'
import type { Comparison } from '../comparison/comparison.ts'
import { type Result, required, settle } from '../comparison/result.ts'
import { includes, schemasTopic } from '../definition.ts'
import type { Mirror } from '../mirror.ts'
import { listed } from './warnings.ts'

/** The topic in which a service stores named objects. */
interface ServiceStore {
  readonly topic: RegExp
  readonly objects: string
  /** The objects that a record defines, or deletes with null. */
  changesOf(key: string, value: string | null): Iterable<readonly [string, unknown]>
}

const stores: readonly ServiceStore[] = [
  {
    topic: /(^|[._-])connect-(cluster-)?configs?$/,
    objects: 'connectors',
    changesOf: (key, value) =>
      key.startsWith('connector-') ? [[key.slice('connector-'.length), value]] : [],
  },
  {
    topic: /^_naru-sql\..*\.commands$/,
    objects: 'SQL streams, tables and queries',
    changesOf(_, value) {
      const { sources = [], views = [] } = value ? JSON.parse(value).command : {}
      // Every server creates this stream for itself.
      return [...sources, ...views].filter(([name]) => name !== 'KSQL_PROCESSING_LOG')
    },
  },
  {
    topic: /^_schemas$/,
    objects: 'schemas',
    changesOf(key, value) {
      const { keytype, subject, version } = JSON.parse(key)
      return keytype === 'SCHEMA' ? [[`${subject} version ${version}`, value]] : []
    },
  },
]

/** Any user who may create a topic can give it the name of a store. */
const limits = { topics: 16, names: 100_000, nameLength: 255, timeoutMs: 5000 }
/** Keeps a store that cannot be read from delaying every pass. */
const retryMs = 60_000

interface Reading {
  readonly ends: string
  readonly atMs: number
  readonly names: Result<ReadonlySet<string>>
}

/** The last reading of each store, by cluster and topic. */
const readings = new WeakMap<Client, Map<string, Reading>>()

export async function serviceOmissions(
  mirror: Mirror,
  { definition, source, target, topics }: Comparison,
): Promise<string[]> {
  const copied = new Set(topics.flatMap(({ topic, phase }) => (phase === 'removed' ? [] : topic)))
  if (includes(definition, 'schemas')) copied.add(schemasTopic)
  const [originals, existing] = [required(source.topicNames), required(target.topicNames)]
  const client = await mirror.source()
  const checks = stores.map(async (store) => {
    const readAll = async (cluster: Client, all: readonly string[]) => {
      const own = all.filter((topic) => store.topic.test(topic) && !copied.has(topic))
      const reads = own.slice(0, limits.topics).map((it) => namesIn(mirror, cluster, it, store))
      return (await Promise.all(reads)).flatMap((names) => [...required(names)])
    }
    const names = await settle(readAll(client, originals))
    if (names instanceof Error)
      return `The source's ${store.objects} are not copied, and cannot be listed: ${names.message}`
    if (names.length === 0) return []
    // The worker need not be allowed to read the stores of the target's services.
    const present = await readAll(mirror.context.target, existing).catch(() => [])
    const missing = new Set(names).difference(new Set(present))
    return listed(`The mirror does not copy these ${store.objects}`, [...missing])
  })
  return (await Promise.all(checks)).flat()
}

/** Reads a store again only if it has grown. */
async function namesIn(mirror: Mirror, client: Client, topic: string, store: ServiceStore) {
  const byTopic = readings.get(client) ?? new Map<string, Reading>()
  readings.set(client, byTopic)
  const last = byTopic.get(topic)
  const atMs = mirror.context.clock.monotonic()
  if (last?.names instanceof Error && atMs < last.atMs + retryMs) return last.names
  const signal = AbortSignal.timeout(limits.timeoutMs)
  const scoped = client.withSignal(signal)
  let ends = ''
  const read = async () => {
    ends = [...(await scoped.offsets(topic, 'latest', undefined, 'read_committed'))].join()
    if (last?.ends === ends && !(last.names instanceof Error)) return last.names
    return replay(scoped, topic, store)
  }
  const names = await settle(read(), signal)
  byTopic.set(topic, { ends, atMs, names })
  return names
}

async function replay(client: Client, topic: string, { changesOf }: ServiceStore) {
  const names = new Set<string>()
  const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
  for await (const { key, value } of client.consume(topic, options)) {
    for (const [fullName, object] of changesOf(String(key), value && String(value))) {
      const name = String(fullName).slice(0, limits.nameLength)
      if (object === null) names.delete(name)
      else if (names.size < limits.names) names.add(name)
    }
  }
  return names
}
