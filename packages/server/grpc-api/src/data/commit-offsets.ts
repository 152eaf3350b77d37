/** `CommitOffsets`: commits offsets for an empty group. */
import type { Client } from '@naru/client'
import type { CommitOffsetsRequest } from '@naru/proto/v1'
import { invalidField } from '../calls/rejection.ts'

export async function commitOffsets(client: Client, { group, offsets }: CommitOffsetsRequest) {
  if (group === '') return invalidField('group', 'group is required')
  const negative = offsets.find(({ offset }) => offset.startsWith('-'))
  if (negative !== undefined) {
    return invalidField('offsets.offset', `offset must be >= 0, got ${negative.offset}`)
  }
  const committed = offsets.map(({ topic, partition, offset }) => {
    return { topic, partition, offset: BigInt(offset), leaderEpoch: -1, metadata: '' }
  })
  await client.admin.groups.commit(group, committed)
  return {}
}
