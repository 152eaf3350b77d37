import { suggestion } from '@naru/cli-kit'
import { type Client, type GroupView, NaruError } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'

/** Describes a group. Throws with a spelling suggestion if it does not exist. */
export async function requireGroup(
  { admin: { groups } }: Client,
  groupId: string,
  operation: string,
): Promise<GroupView> {
  try {
    return await groups.describe(groupId)
  } catch (error) {
    const kafka = kafkaErrors.GROUP_ID_NOT_FOUND
    if (!NaruError.is(error) || error.kafka !== kafka) throw error
    const names = (await groups.list()).map((group) => group.groupId)
    const hint = suggestion(groupId, names, '`naru group list` lists the existing groups')
    throw brokerError(kafka, operation, { message: `group ${groupId} does not exist`, hint })
  }
}
