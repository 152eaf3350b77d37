import { type Client, NaruError } from '@naru/client'
import { isError, kafkaErrors } from '@naru/model'
import type { TopicSettings } from '../config/topic-creation.ts'

/** Leaves an existing topic as it is. */
export async function createTopicIfAbsent(
  { admin }: Client,
  name: string,
  settings: TopicSettings,
): Promise<void> {
  if ((await admin.findTopic(name)) !== undefined) return
  await admin.createTopic(name, settings).catch((error) => {
    if (!NaruError.is(error) || !isError(error.kafka, kafkaErrors.TOPIC_ALREADY_EXISTS)) throw error
  })
}
