/**
 * Handles the topics that users deleted after a failover, when the mirror is reversed. Such a topic
 * was promoted on the standby cluster and then deleted there. Its original may still exist on the
 * former primary, and its link on the standby.
 */
import type { Client } from '@naru/client'
import type { Mirror } from '../mirror.ts'
import type { Link } from '../store.ts'
import { listed } from '../sync/warnings.ts'

/**
 * Names the originals that outlive their `deleted` copies. A reversal does not delete them, because
 * they may have records that were never copied.
 */
export async function survivorWarnings(
  former: Client,
  deleted: readonly Link[],
): Promise<string[]> {
  const existing = new Set((await former.admin.listTopics()).map(({ topicId }) => topicId))
  return listed(
    'These topics were deleted on the source after their promotion; delete them here too, unless you need their records',
    deleted.filter(({ topicId }) => existing.has(topicId)).map(({ topic }) => topic),
  )
}

/**
 * The links of the promoted topics that this cluster has deleted. Once it is the standby again,
 * such a link would keep the original from being copied, and would still count as a promotion.
 * `gone` has the names that the source lacks too.
 */
export async function obsoleteLinks(mirror: Mirror) {
  const [copies, originals] = await Promise.all([
    mirror.context.target.admin.listTopics(),
    mirror.source().then(({ admin }) => admin.listTopics()),
  ])
  const existing = new Set(copies.map(({ topicId }) => topicId))
  const links = mirror.links.filter((link) => link.isPromoted && !existing.has(link.targetTopicId))
  const names = new Set(links.map(({ topic }) => topic))
  return { links, gone: names.difference(new Set(originals.map(({ name }) => name))) }
}
