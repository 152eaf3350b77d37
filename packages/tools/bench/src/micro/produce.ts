import { ByteReader, ByteWriter } from '@naru/base'
import { errorOf, zeroTopicId } from '@naru/model'
import { apis, readHeaderTags, readRequestHeader, writeRequestHeader } from '@naru/protocol'
import { validateBatch } from '@naru/records'
import { newBatch } from './batches.ts'
import type { Microbenchmark } from './microbenchmark.ts'

const apiVersion = 12

export function produceBenchmarks(): Microbenchmark[] {
  const records = newBatch()
  const request = requestWith(records)
  const topic = { name: 'orders', topicId: zeroTopicId }
  const result = { index: 3, errorCode: 0, baseOffset: 5_000_000_000n, logAppendTimeMs: -1n }
  const noErrors = { recordErrors: [], errorMessage: null, currentLeader: null }
  const partition = { ...result, logStartOffset: 0n, ...noErrors }
  const response = { throttleTimeMs: 0, nodeEndpoints: [] }
  const timestamps = { nowMs: BigInt(Date.now()), beforeMaxMs: 2n ** 62n, afterMaxMs: 3_600_000n }
  const size = { produceVersion: apiVersion, maxMessageBytes: 1 << 20 }
  const rules = { ...size, requiresKeys: false, timestamps }
  return [
    {
      name: 'produce: decode request, encode response',
      run(batches) {
        for (let count = 0; count < batches; count++) {
          const reader = new ByteReader(request)
          readRequestHeader(reader)
          readHeaderTags(reader)
          apis.produce.decodeRequest(reader, apiVersion)
          const responses = [{ ...topic, partitionResponses: [partition] }]
          apis.produce.encodeResponse(new ByteWriter(), apiVersion, { ...response, responses })
        }
      },
    },
    {
      name: 'produce: validate',
      run(batches) {
        for (let count = 0; count < batches; count++) {
          const rejection = errorOf(validateBatch(records, rules))
          if (rejection !== undefined) throw new Error(rejection.message)
        }
      },
    },
  ]
}

function requestWith(records: Buffer): Buffer {
  const writer = new ByteWriter()
  writeRequestHeader(writer, apis.produce, { apiVersion, correlationId: 7, clientId: 'measured' })
  apis.produce.encodeRequest(writer, apiVersion, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 30_000,
    topicData: [{ name: 'orders', topicId: zeroTopicId, partitionData: [{ index: 3, records }] }],
  })
  return Buffer.concat(writer.finishChunks())
}
