/** `SeekGroup`: resets the offsets of an empty group. */
import type { GroupAdmin, OffsetReset } from '@naru/client'
import type { MetadataImage } from '@naru/metadata'
import { isError } from '@naru/model'
import type { OffsetReset as OffsetResetMessage, SeekGroupRequest } from '@naru/proto/v1'
import { lookupTopics } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'
import { parsePosition } from './position.ts'

export async function seekGroup(
  image: MetadataImage,
  groups: GroupAdmin,
  request: SeekGroupRequest,
) {
  const { group, topics, validateOnly } = request
  if (request.to == null) return invalidField('to', 'A target position is required in field "to"')
  const to = parsePosition(request.to, 'to')
  if (isError(to)) return to
  const topicImages = lookupTopics(image, topics, 'topics')
  if (isError(topicImages)) return topicImages
  // List the partitions explicitly: the client's cached metadata may have fewer.
  const selected = topicImages.map(({ name, partitions }) => ({ topic: name, partitions }))
  const target = { to, ...(selected.length > 0 && { topics: selected }) }
  const resets = await groups.resetOffsets(group, target, { dryRun: validateOnly })
  if (resets.length > 0) return { offsets: resets.map(resetMessage) }
  return invalidField('topics', `Group ${group} has no committed offsets; specify topics`)
}

function resetMessage({ topic, partition, before, after }: OffsetReset): OffsetResetMessage {
  const offsetBefore = before?.toString()
  return { topic, partition, offsetBefore, offsetAfter: String(after) }
}
