/** Finds the configs of a queue that brokers accept, but that do not work as they suggest. */
import { type Client, NaruError } from '@naru/client'
import { deadLetterConfigs } from './queue-view.ts'

type Configs = Readonly<Record<string, string | null | undefined>>

export function backoffWarning(configs: Configs): string | undefined {
  const initialMs = Number(configs['naru.share.retry.backoff.ms'])
  const maxMs = Number(configs['naru.share.retry.backoff.max.ms'])
  return initialMs > maxMs
    ? `The backoff of ${initialMs} ms is limited to ${maxMs} ms; raise --max-backoff`
    : undefined
}

/** Compaction rejects the letters without a key, and keeps only the last of each key. */
export function isCompacted(topicConfigs: Configs): boolean {
  return topicConfigs['cleanup.policy']?.includes('compact') ?? false
}

export async function deadLetterTopicConfigs({ admin }: Client, name: string): Promise<Configs> {
  const keys = [deadLetterConfigs.isEnabled, 'cleanup.policy']
  const configs = await admin.configs.describe({ kind: 'topic', name }, keys)
  return Object.fromEntries(configs.map((config) => [config.name, config.value]))
}

/** Undefined if the topic is usable, or if the user may not describe its configs. */
export async function deadLetterWarning(
  client: Client,
  group: string,
  topic: string,
): Promise<string | undefined> {
  const subject = `The dead-letter topic ${topic}`
  const remedy = `run \`naru queue set ${group} --dead-letters ${topic}\``
  try {
    const configs = await deadLetterTopicConfigs(client, topic)
    if (isCompacted(configs)) return `${subject} is compacted, which loses dead letters`
    if (configs[deadLetterConfigs.isEnabled] === 'true') return undefined
    return `${subject} accepts no dead letters; ${remedy}`
  } catch (error) {
    const cause = NaruError.is(error) ? error.kafka?.name : undefined
    if (cause === 'UNKNOWN_TOPIC_OR_PARTITION') return `${subject} does not exist; ${remedy}`
    if (cause === 'TOPIC_AUTHORIZATION_FAILED') return undefined
    throw error
  }
}
