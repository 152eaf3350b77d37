/** `DeleteGroupOffsets`: deletes committed offsets, and reports the first partition that fails. */
import type { GroupAdmin } from '@naru/client'
import { kafkaErrorByCode } from '@naru/model'
import type { DeleteGroupOffsetsRequest } from '@naru/proto/v1'
import { invalidField } from '../calls/rejection.ts'

export async function deleteOffsets(
  groups: GroupAdmin,
  { group, partitions }: DeleteGroupOffsetsRequest,
) {
  if (partitions.length === 0) return invalidField('partitions', 'partitions must not be empty')
  const outcomes = await groups.deleteOffsets(group, partitions)
  const failed = outcomes.find(({ errorCode }) => errorCode !== 0)
  if (failed === undefined) return {}
  const { topic, partition } = failed
  const error = kafkaErrorByCode(failed.errorCode)
  const message = `Cannot delete the committed offset of ${topic}/${partition}: ${error.message}`
  return error
    .withMessage(message)
    .withDetails({ metadata: { topic, partition: String(partition) } })
}
