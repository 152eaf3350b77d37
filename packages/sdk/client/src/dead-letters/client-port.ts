import type { ConfigAdmin } from '../admin/config-admin.ts'
import type { CreateTopicOptions } from '../admin/create-topic.ts'
import type { batchApi } from '../batch-api-key.ts'
import type { LogSource } from '../consumer/log-source.ts'
import type { Position } from '../offsets.ts'
import type { Producer, ProducerOptions } from '../producer/index.ts'
import type { TopicView } from '../topic-view.ts'

/** The part of `Client` that reads and redrives dead letters. Importing the class is a cycle. */
export interface ClientPort {
  readonly admin: {
    readonly configs: ConfigAdmin
    findTopic(name: string): Promise<TopicView | undefined>
    describeTopic(name: string): Promise<TopicView>
    createTopic(name: string, options: CreateTopicOptions): Promise<unknown>
  }
  readonly [batchApi]: { readonly logs: LogSource }
  offsets(
    topic: string,
    position: Position,
    partitions?: readonly number[],
  ): Promise<ReadonlyMap<number, bigint>>
  producer(options: ProducerOptions): Producer
}
