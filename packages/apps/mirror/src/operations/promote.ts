/** Makes mirror topics writable. Every step can be repeated after a failure. */
import { abortable, sleep } from '@naru/base'
import { kafkaErrors, mirrorStateConfig } from '@naru/model'
import { HttpError } from '@naru/service-kit'
import { hasKafkaError, messageOf } from '../errors.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { type Link, linkKey, partitionKey } from '../store.ts'
import { syncGroups } from '../sync/group-sync.ts'
import { configValue } from '../sync/topic-configs.ts'
import { TopicSync } from '../sync/topic-sync.ts'

export interface Promotion {
  readonly topic: string
  readonly partitions: number
}

export interface PromotionOptions {
  /** Promotes topics that have not caught up, or whose source is unreachable. */
  readonly force?: boolean
  /** Only checks that the topics can be promoted. */
  readonly dryRun?: boolean
}

/** The source's logs must not grow for this long, since a mirror cannot fence its producers. */
const quietMs = 1000
const catchUpAttempts = 5
/** The time for which a forced promotion tries to copy group offsets. */
const forcedSyncMs = 5000
const propagationTimeoutMs = 30_000

export async function promote(
  mirror: Mirror,
  links: readonly Link[],
  { force = false, dryRun = false }: PromotionOptions,
): Promise<Promotion[]> {
  const { name, mode } = mirror.definition
  if (mode === 'prefixed')
    throw new HttpError(409, `Mirror ${name} is prefixed, so its topics are already writable`)
  const pending = links.filter(({ isPromoted }) => !isPromoted)
  const mirroring: Link[] = []
  for (const link of pending)
    if ((await stateOf(mirror, link)) === 'mirroring') mirroring.push(link)
  if (!force && mirroring.length > 0) {
    await finishCopying(mirror, mirroring).catch((error: unknown) => {
      throw new HttpError(409, `${messageOf(error)}. A forced promotion skips this check`)
    })
  } else if (!dryRun) {
    await abortable(syncGroups(mirror, mirroring), AbortSignal.timeout(forcedSyncMs)).catch(
      () => {},
    )
  }
  if (!dryRun) for (const link of pending) await promoteTopic(mirror, link)
  return links.map(({ topic, partitions }) => ({ topic, partitions }))
}

async function stateOf({ context }: Mirror, { topic }: Link): Promise<string> {
  return configValue(await context.target.admin.describeTopicConfigs(topic), mirrorStateConfig)
}

async function finishCopying(mirror: Mirror, links: readonly Link[]): Promise<void> {
  const sync = await TopicSync.begin(mirror)
  for (const { topic } of links) await sync.sync(topic)
  let isQuiet = false
  let before: string | undefined
  for (let attempt = 1; !isQuiet; attempt++) {
    if (attempt > 1) await sleep(mirror.context.clock, quietMs)
    const states = await Promise.all(links.map((link) => progressOf(mirror, link)))
    const problem = states.find(({ problem }) => problem !== undefined)?.problem
    const ends = states.map(({ sourceEnds }) => sourceEnds).join()
    isQuiet = problem === undefined && ends === before
    before = ends
    if (!isQuiet && attempt === catchUpAttempts)
      throw new Error(problem ?? 'The source is still receiving records; stop its producers')
  }
  await syncGroups(mirror, links)
}

async function progressOf(mirror: Mirror, link: Link) {
  const { target, store } = mirror.context
  const { topic } = link
  const source = await mirror.source()
  const ends = await target.offsets(topic, 'latest')
  const stableEnds = await target.offsets(topic, 'latest', undefined, 'read_committed')
  const sourceEnds = await source.offsets(topic, 'latest')
  const problems = [...sourceEnds].flatMap(([partition, sourceEnd]) => {
    const subject = `Partition ${topic}:${partition}`
    const failure = store.failures.get(partitionKey(link, partition))
    const end = ends.get(partition) ?? 0n
    if (failure?.isPermanent) return `${subject} has stopped: ${failure.message}`
    if (end !== sourceEnd)
      return `${subject} ends at offset ${end}, but at ${sourceEnd} on the source`
    return stableEnds.get(partition) === end ? [] : `${subject} has an open transaction`
  })
  return { problem: problems[0], sourceEnds: [...sourceEnds.values()] }
}

async function promoteTopic(mirror: Mirror, link: Link): Promise<void> {
  const { target, store } = mirror.context
  const { topic } = link
  const { partitions } = await target.admin.describeTopic(topic)
  const setState = (state?: string) =>
    target.admin.alterTopicConfigs(topic, { [mirrorStateConfig]: state })
  if ((await stateOf(mirror, link)) !== 'none') {
    await setState('promoting')
    const all = partitionsOf({ ...link, partitions: partitions.length })
    await Promise.all(all.map((partition) => writePromotionMarkers(mirror, topic, partition)))
    await setState(undefined)
  }
  const record = store.links.record(linkKey(link), { ...link, isPromoted: true })
  await store.writer.write(() => ({ records: [record], result: undefined }))
}

/** Retries until the partition's leader has learned of the state `promoting`. */
async function writePromotionMarkers(
  { context: { target, clock } }: Mirror,
  topic: string,
  partition: number,
): Promise<void> {
  const deadlineMs = clock.monotonic() + propagationTimeoutMs
  for (;;) {
    try {
      return await target.writeMirrored({ topic, partition }, Buffer.alloc(0))
    } catch (error) {
      const isEarly = hasKafkaError(error, kafkaErrors.POLICY_VIOLATION)
      if (!isEarly || clock.monotonic() > deadlineMs) throw error
      await sleep(clock, 50)
    }
  }
}
