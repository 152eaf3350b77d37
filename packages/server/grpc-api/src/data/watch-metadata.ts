/** `WatchMetadata`: a snapshot of the brokers and topics, followed by deltas. */

import type { MetadataWatcher } from '@naru/services'
import { Rejection } from '../calls/rejection.ts'
import { brokerMessage, topicMessage } from './topic-message.ts'

export async function* watchMetadata(
  watches: MetadataWatcher,
  topics: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<object> {
  for await (const update of watches.watch(topics.length > 0 ? topics : undefined, signal)) {
    if ('error' in update) yield new Rejection(update)
    else {
      yield {
        ...update,
        brokers: update.brokers.map(brokerMessage),
        topics: update.topics.map(topicMessage),
      }
    }
  }
}
