/** What `queue failed` and `queue redrive` share. */
import { shellWord, usageError, warn } from '@naru/cli-kit'
import { requireTopic } from '@naru/cli-kit/client'
import { type Client, type FetchFrom, formatPartition } from '@naru/client'
import { configKeys, describeConfigs } from './queue-configs.ts'
import { requireQueue } from './require-queue.ts'

/** Resolves with `from`, or else the group's topic, which outlives the group. */
export async function requireDeadLetterTopic(
  client: Client,
  group: string,
  { from, operation }: { from?: string | undefined; operation: string },
): Promise<string> {
  const topic = from ?? (await describeConfigs(client, group)).overrides[configKeys.deadLetterTopic]
  if (topic) return (await requireTopic(client, topic, operation)).name
  await requireQueue(client, group, operation)
  const hint = `Specify one with --from, or set one with \`naru queue set ${shellWord(group)} --dead-letters dlq.NAME\``
  throw usageError(`Cannot ${operation}: the queue has no dead-letter topic`, hint)
}

export function warnOfWait(from: FetchFrom): void {
  const position = `offset ${from.offset} of ${formatPartition(from)}`
  warn(`Waiting to read ${position}, which an open transaction or a quota holds back`)
}
