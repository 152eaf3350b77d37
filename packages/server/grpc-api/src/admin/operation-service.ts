import type { Client, TopicPartition } from '@naru/client'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import { type PageRequest, paginate } from '../calls/page.ts'
import { Rejection } from '../calls/rejection.ts'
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
        if (page instanceof Rejection) return page
        return { operations: page.items, nextPageToken: page.nextPageToken }
      },
      GetOperation: async ({ name }: OperationRequest) => {
        const topicPartition = parseOperationName(name)
        const operation =
          topicPartition instanceof Rejection
            ? topicPartition
            : findOperation(image, topicPartition)
        return operation instanceof Rejection ? operation : { operation }
      },
      CancelOperation: async ({ name }: OperationRequest, { signal }: CallContext) => {
        const topicPartition = parseOperationName(name)
        if (topicPartition instanceof Rejection) return topicPartition
        await client.withSignal(signal).admin.partitions.reassign(topicPartition, undefined)
        return {}
      },
    },
    streams: {
      WatchOperation: async function* ({ name }: OperationRequest, { signal }: CallContext) {
        const topicPartition = parseOperationName(name)
        if (topicPartition instanceof Rejection) yield topicPartition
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
    const operation =
      'error' in update ? new Rejection(update) : findOperation(image, topicPartition)
    const serialized = JSON.stringify(operation)
    if (operation instanceof Rejection) yield operation
    else if (serialized !== lastSent) yield { operation }
    if (operation instanceof Rejection || operation.isDone) return
    lastSent = serialized
  }
}
