/** Makes mirror topics writable. Every step can be repeated after a failure. */
import { abortable, sleep } from '@naru/base'
import { mirrorStateConfig } from '@naru/model'
import { HttpError } from '@naru/service-kit'
import { isRequested } from '../definition.ts'
import { deletedError, messageOf } from '../errors.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { type Link, linkKey, partitionKey } from '../store.ts'
import { syncGroups } from '../sync/group-sync.ts'
import { mirrorStateOf } from '../sync/topic-configs.ts'
import { TopicSync } from '../sync/topic-sync.ts'

export interface Promotion {
  readonly topic: string
  readonly partitions: number
}

export interface PromotionOptions {
  /** The patterns that selected the links. */
  readonly topics: readonly string[]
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

export async function promote(
  mirror: Mirror,
  links: readonly Link[],
  { topics, force = false, dryRun = false }: PromotionOptions,
): Promise<Promotion[]> {
  const { name, mode } = mirror.definition
  if (mode === 'prefixed')
    throw new HttpError(409, `Mirror ${name} is prefixed, so its topics are already writable`)
  const pending = links.filter(({ isPromoted }) => !isPromoted)
  const mirroring: Link[] = []
  for (const link of pending)
    if ((await stateOf(mirror, link)) === 'mirroring') mirroring.push(link)
  if (!force && mirroring.length > 0) {
    try {
      await finishSync(mirror, pending, topics)
      await finishCopying(mirror, mirroring)
    } catch (error) {
      throw new HttpError(409, `${messageOf(error)}. A forced promotion skips this check`)
    }
  } else if (!dryRun) {
    await abortable(syncGroups(mirror, mirroring), AbortSignal.timeout(forcedSyncMs)).catch(
      () => {},
    )
  }
  if (!dryRun) for (const link of pending) await promoteTopic(mirror, link)
  return links.map(({ topic, partitions }) => ({ topic, partitions }))
}

/** Rejects if the copy was deleted: a topic of the same name does not have its records. */
async function stateOf({ context: { target } }: Mirror, link: Link): Promise<string> {
  if ((await target.admin.findTopic(link.topic))?.topicId !== link.targetTopicId)
    throw new HttpError(409, deletedError(link.topic).message)
  return mirrorStateOf(target, link.topic)
}

/** Rejects if `links` lack a requested topic or partition of the source. */
async function finishSync(mirror: Mirror, links: readonly Link[], patterns: readonly string[]) {
  const sync = await TopicSync.begin(mirror)
  const known = new Map(links.map(({ topic, partitions }) => [topic, partitions]))
  const requested = sync.selectedTopics.filter((topic) => isRequested(patterns, topic))
  for (const topic of new Set([...known.keys(), ...requested])) await sync.sync(topic)
  const added = mirror.activeLinks.find(
    ({ topic, partitions }) => isRequested(patterns, topic) && known.get(topic) !== partitions,
  )
  if (added !== undefined) throw new Error(`Topic ${added.topic} has new partitions; try again`)
}

async function finishCopying(mirror: Mirror, links: readonly Link[]): Promise<void> {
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
  const [group] = await syncGroups(mirror, links)
  if (group !== undefined)
    throw new Error(`Group ${group} has members on the target; stop them to copy its offsets`)
}

async function progressOf(mirror: Mirror, link: Link) {
  const { target, store } = mirror.context
  const { topic } = link
  const source = await mirror.source()
  // The metadata that a client has cached may lack new partitions.
  const partitions = partitionsOf(link)
  const ends = await target.offsets(topic, 'latest', partitions)
  const stableEnds = await target.offsets(topic, 'latest', partitions, 'read_committed')
  const sourceEnds = await source.offsets(topic, 'latest', partitions)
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
  const setState = (state?: string) =>
    target.admin.alterTopicConfigs(link.topic, { [mirrorStateConfig]: state })
  if ((await stateOf(mirror, link)) !== 'none') {
    await setState('promoting')
    // The broker writes the promotion markers before it applies this change.
    await setState(undefined)
  }
  const record = store.links.record(linkKey(link), { ...link, isPromoted: true })
  await store.writer.write(() => ({ records: [record], result: undefined }))
}
