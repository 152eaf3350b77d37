import { type Client, type CreateTopicOptions, NaruError } from '@naru/client'
import { isError, kafkaErrors } from '@naru/model'

/** Leaves an existing topic as it is. */
export async function createTopicIfAbsent(
  { admin }: Client,
  name: string,
  settings: CreateTopicOptions,
): Promise<void> {
  if ((await admin.findTopic(name)) !== undefined) return
  await admin.createTopic(name, settings).catch((error) => {
    if (!NaruError.is(error) || !isError(error.kafka, kafkaErrors.TOPIC_ALREADY_EXISTS)) throw error
  })
}
