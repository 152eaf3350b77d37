import type { Client, TopicPartition } from '@naru/client'
import { isError } from '@naru/model'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import { type PageRequest, paginate } from '../calls/page.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { findOperation, listOperations, parseOperationName } from './operation.ts'

interface OperationRequest {
  readonly name: string
}

export function operationService(known: LocalMetadata, client: Client): Service {
  const { image } = known
  return {
    name: 'naru.admin.v1.OperationService',
    file: 'naru/admin/v1/operation.proto',
    unary: {
      ListOperations: async (request: PageRequest) => {
        const page = paginate(listOperations(image), ({ name }) => name, request)
        if (isError(page)) return page
        return { operations: page.items, nextPageToken: page.nextPageToken }
      },
      GetOperation: async ({ name }: OperationRequest) => {
        const topicPartition = parseOperationName(name)
        const operation = isError(topicPartition)
          ? topicPartition
          : findOperation(image, topicPartition)
        return isError(operation) ? operation : { operation }
      },
      CancelOperation: async ({ name }: OperationRequest, { signal }: CallContext) => {
        const topicPartition = parseOperationName(name)
        if (isError(topicPartition)) return topicPartition
        await client.withSignal(signal).admin.partitions.reassign(topicPartition, undefined)
        return {}
      },
    },
    streams: {
      WatchOperation: async function* ({ name }: OperationRequest, { signal }: CallContext) {
        const topicPartition = parseOperationName(name)
        if (isError(topicPartition)) yield topicPartition
        else yield* watchOperation(known, topicPartition, signal)
      },
    },
  }
}

async function* watchOperation(
  { image, watches }: LocalMetadata,
  topicPartition: TopicPartition,
  signal: AbortSignal,
): AsyncGenerator<object> {
  let lastSent = ''
  for await (const update of watches.watch([topicPartition.topic], signal)) {
    const operation = isError(update) ? update : findOperation(image, topicPartition)
    const serialized = JSON.stringify(operation)
    if (isError(operation)) yield operation
    else if (serialized !== lastSent) yield { operation }
    if (isError(operation) || operation.isDone) return
    lastSent = serialized
  }
}
