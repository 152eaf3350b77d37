import { isError, kafkaErrors, mirrorTransactionalId } from '@naru/model'
import {
  closeConnection,
  defineHandler,
  type HandlerContext,
  type HandlerResult,
  noResponse,
  type ResponseBody,
} from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import {
  type AppendOrigin,
  produce as append,
  clientOrigin,
  mirrorOrigin,
  type ProduceResult,
  produceError,
} from '@naru/replicas'
import type { Ports } from '../ports.ts'

type ProducePorts = Pick<Ports, 'partitions' | 'transactionVerifier'>
type Request = RequestOf<typeof apis.produce>
type Response = ResponseBody<ResponseOf<typeof apis.produce>>
type Topic = Response['responses'][number]

/** Per response. A batch of a few kilobytes can have a thousand invalid records. */
const maxRecordErrors = 10_000

export function produce(ports: ProducePorts) {
  return defineHandler(
    apis.produce,
    (request, context) =>
      new Promise<HandlerResult<Response>>((resolve) => {
        appendAll(ports, request, context, resolve)
      }),
    { isPipelined: true },
  )
}

/** Starts all appends in request order and responds once all are acknowledged. */
function appendAll(
  { partitions, transactionVerifier }: ProducePorts,
  request: Request,
  { apiVersion, retainRequest: retain, pauseConnection }: HandlerContext,
  resolve: (response: HandlerResult<Response>) => void,
): void {
  const { acks, timeoutMs } = request
  const origin = decodeOrigin(request, apiVersion, transactionVerifier)
  let pendingCount = 1
  let hasError = false
  let recordErrorCount = 0
  const responses: Topic[] = []
  const finish = () => {
    if (--pendingCount > 0) return
    if (acks !== 0) resolve({ responses, nodeEndpoints: [] })
    else resolve(hasError ? closeConnection : noResponse)
  }
  for (const topic of request.topicData) {
    const name = apiVersion >= 13 ? partitions.topicName(topic.topicId) : topic.name
    const partitionResponses: Topic['partitionResponses'] = []
    responses.push({ name: topic.name, topicId: topic.topicId, partitionResponses })
    for (const [index, partition] of topic.partitionData.entries()) {
      pendingCount++
      const done = (result: ProduceResult) => {
        const response = partitionResponse(partition.index, result, apiVersion)
        recordErrorCount += response.recordErrors.length
        if (recordErrorCount > maxRecordErrors) response.recordErrors = []
        partitionResponses[index] = response
        if (result.error !== kafkaErrors.NONE) hasError = true
        finish()
      }
      const bytes = partition.records ?? Buffer.alloc(0)
      if (name === undefined) {
        const target = { topic: topic.topicId, partition: partition.index }
        partitions.rejections.record(target, bytes, kafkaErrors.UNKNOWN_TOPIC_ID)
        done(produceError(kafkaErrors.UNKNOWN_TOPIC_ID))
        continue
      }
      append(
        partitions,
        {
          topic: name,
          partition: partition.index,
          origin,
          bytes,
          produceVersion: apiVersion,
          acks,
          timeoutMs,
          retain,
          pauseConnection,
        },
        done,
      )
    }
  }
  finish()
}

/** Produce has no field for the origin, so a mirror sends a reserved transactional id. */
function decodeOrigin(
  { transactionalId }: Request,
  apiVersion: number,
  verifier: ProducePorts['transactionVerifier'],
): AppendOrigin {
  if (transactionalId === null) return clientOrigin
  if (transactionalId === mirrorTransactionalId) return mirrorOrigin
  return {
    type: 'transaction',
    verifier,
    transactionalId,
    verifyOnly: apiVersion < 12,
    supportsAbortable: apiVersion >= 11,
  }
}

function partitionResponse(
  index: number,
  result: ProduceResult,
  apiVersion: number,
): Topic['partitionResponses'][number] {
  const { error, message, records = [], baseOffset, logAppendTimeMs, logStartOffset } = result
  // Clients before v4 do not know that KAFKA_STORAGE_ERROR is retriable (KIP-112).
  const needsLegacyError = isError(error, kafkaErrors.KAFKA_STORAGE_ERROR) && apiVersion < 4
  return {
    index,
    errorCode: needsLegacyError ? kafkaErrors.NOT_LEADER_OR_FOLLOWER.code : error.code,
    baseOffset,
    logAppendTimeMs,
    logStartOffset,
    recordErrors: records.map((record) => ({
      batchIndex: record.index,
      batchIndexErrorMessage: record.message,
    })),
    errorMessage: message,
    currentLeader: null,
  }
}
