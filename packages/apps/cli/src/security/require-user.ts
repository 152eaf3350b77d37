import type { Client } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'

export async function requireUser({ admin }: Client, user: string, operation: string) {
  if ((await admin.users.find(user)) !== undefined) return
  const details = {
    message: `user ${user} does not exist`,
    hint: '`naru user list` lists the users',
  }
  throw brokerError(kafkaErrors.RESOURCE_NOT_FOUND, operation, details)
}
