import { sleep } from '@naru/base'
import type { Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { Backend } from './backend.ts'

/** A broker may not know yet of a topic that has just been created. */
const maxAttempts = 20
const retryMs = 100

/**
 * Rejects if the topic of a stream or table has been deleted. A producer or consumer would instead
 * create it again, or wait for it.
 */
export async function requireTopic(
  { context }: Backend,
  { name, topic }: Pick<Source, 'name' | 'topic'>,
): Promise<void> {
  for (let attempts = 0; attempts < maxAttempts; attempts++) {
    if ((await context.client.admin.findTopic(topic)) !== undefined) return
    await sleep(context.clock, retryMs, context.signal)
  }
  throw new SqlError('UNKNOWN_TOPIC', `Topic ${topic} of ${name} does not exist`, {
    hint: `Create the topic again, or drop ${name}.`,
  })
}
