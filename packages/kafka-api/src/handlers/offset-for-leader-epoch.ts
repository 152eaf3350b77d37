import { type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import { PartitionHost, storageError } from '@naru/services'
import { mapPartitions } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'

type Asked = RequestOf<typeof apis.offsetForLeaderEpoch>['topics'][number]['partitions'][number]
type Answered = ResponseOf<typeof apis.offsetForLeaderEpoch>['topics'][number]['partitions'][number]

export function offsetForLeaderEpoch({
  executor,
  partitions,
}: Pick<Ports, 'executor' | 'partitions'>) {
  return defineHandler(apis.offsetForLeaderEpoch, async (request) => {
    const wanted = request.topics.map((each) => ({ name: each.topic, partitions: each.partitions }))
    const results = await mapPartitions(executor.query, wanted, (name, asked) =>
      answer(partitions.leading(name, asked.partition), asked),
    )
    const topics = results.map((each) => ({ topic: each.name, partitions: each.partitions }))
    return { throttleTimeMs: 0, topics }
  })
}

async function answer(host: PartitionHost | KafkaError, asked: Asked): Promise<Answered> {
  const { partition } = asked
  const refused = ({ code }: { code: number }): Answered => {
    return { errorCode: code, partition, leaderEpoch: -1, endOffset: -1n }
  }
  if (!(host instanceof PartitionHost)) return refused(host)
  try {
    const leader = await host.open()
    if (leader === undefined) return refused(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    const fenced = leader.checkEpoch(asked.currentLeaderEpoch)
    if (fenced !== undefined) return refused(fenced)
    const { epoch, endOffset } = host.endOfEpoch(asked.leaderEpoch)
    return { errorCode: kafkaErrors.NONE.code, partition, leaderEpoch: epoch, endOffset }
  } catch (error) {
    return refused(storageError(error))
  }
}
