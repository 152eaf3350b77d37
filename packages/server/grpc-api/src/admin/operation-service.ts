import { type Clock, TimeSlicer } from '@naru/base'
import { isError, type Result, type TopicPartition } from '@naru/model'
import type { WatchOperationResponse } from '@naru/proto/admin'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import { paginate } from '../calls/page.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import type { AdminFor } from './local-admin.ts'
import { findOperation, listOperations, parseOperationName } from './operation.ts'

export function operationService(
  localMetadata: LocalMetadata,
  adminFor: AdminFor,
  clock: Clock,
): Service<'naru.admin.v1.OperationService'> {
  const { image } = localMetadata
  const slicer = new TimeSlicer(clock)
  return {
    name: 'naru.admin.v1.OperationService',
    unary: {
      ListOperations: async (request) => {
        const operations = listOperations(image)
        const page = await paginate(operations, request, { nameOf: ({ name }) => name, slicer })
        if (isError(page)) return page
        return { operations: page.items, nextPageToken: page.nextPageToken }
      },
      GetOperation: async ({ name }) => {
        const topicPartition = parseOperationName(name)
        const operation = isError(topicPartition)
          ? topicPartition
          : findOperation(image, topicPartition)
        return isError(operation) ? operation : { operation }
      },
      CancelOperation: async ({ name }, call) => {
        const topicPartition = parseOperationName(name)
        if (isError(topicPartition)) return topicPartition
        return (await adminFor(call).reassign(topicPartition, null)) ?? {}
      },
    },
    streams: {
      WatchOperation: async function* ({ name }, call) {
        const topicPartition = parseOperationName(name)
        if (isError(topicPartition)) yield topicPartition
        else yield* watchOperation(localMetadata, topicPartition, call)
      },
    },
  }
}

async function* watchOperation(
  { image, watches }: LocalMetadata,
  topicPartition: TopicPartition,
  { caller, signal }: CallContext,
): AsyncGenerator<Result<WatchOperationResponse>> {
  let lastSent = ''
  for await (const update of watches.watch(
    [topicPartition.topic],
    signal,
    caller.context.principal,
  )) {
    const operation = isError(update) ? update : findOperation(image, topicPartition)
    const serialized = JSON.stringify(operation)
    if (isError(operation)) yield operation
    else if (serialized !== lastSent) yield { operation }
    if (isError(operation) || operation.isDone) return
    lastSent = serialized
  }
}
