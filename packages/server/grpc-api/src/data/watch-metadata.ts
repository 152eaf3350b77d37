/** `WatchMetadata`: a snapshot of the brokers and topics, followed by deltas. */

import type { MetadataWatcher } from '@naru/admin'
import { isError, type Result } from '@naru/model'
import type { WatchMetadataResponse } from '@naru/proto/v1'
import type { TopicVisibility } from '../calls/local-metadata.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { brokerMessage, topicMessage } from './topic-message.ts'

export async function* watchMetadata(
  watches: MetadataWatcher,
  {
    topics,
    isVisible,
  }: { readonly topics: readonly string[]; readonly isVisible: TopicVisibility },
  { caller, signal }: CallContext,
): AsyncGenerator<Result<WatchMetadataResponse>> {
  const selection = topics.length > 0 ? topics : undefined
  for await (const update of watches.watch(selection, signal, caller.context.principal)) {
    if (isError(update)) yield update
    else {
      yield {
        ...update,
        brokers: update.brokers.map((broker) => brokerMessage(broker, caller.context.listener)),
        topics: update.topics.filter(({ name }) => isVisible(name)).map(topicMessage),
        deletedTopics: update.deletedTopics.filter(isVisible),
      }
    }
  }
}
