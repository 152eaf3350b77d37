/** `ProduceStream`: pipelined requests, with responses in the same order. */

import { Semaphore, SerialQueue } from '@naru/async'
import type { MemoryPool } from '@naru/base'
import { formatPartition } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import type { BidiStream } from '../calls/duplex-call.ts'
import type { ProduceRequest, ProduceResponse } from './codec-types.ts'
import { failureOf, responseOf } from './produce-response.ts'
import { type BatchResult, prepareWrite, type Sequencer, type WritePorts } from './topic-write.ts'
import { reserveWrite, writeBytesOf } from './write-memory.ts'

interface StreamPorts extends WritePorts {
  readonly memory: MemoryPool
  /** Limits the size of the requests that have no response yet. */
  readonly windowBytes: number
}

/** Counted for each request in the window besides its records. */
const requestOverheadBytes = 2_048

/** Starts no request after a failure, and responds to those that it has started before it ends. */
export async function produceStream(
  stream: BidiStream<ProduceRequest, ProduceResponse>,
  ports: StreamPorts,
): Promise<KafkaError | undefined> {
  const window = new Semaphore(ports.windowBytes, stream.signal)
  const responses = new SerialQueue()
  const inOrder = createSequencer()
  const failed = Promise.withResolvers<never>()
  let hasFailed = false
  const fail = (error: unknown) => {
    hasFailed = true
    failed.reject(error)
  }

  const respond = async (writing: Promise<BatchResult[]>, bytes: number) => {
    const results = await writing
    const failure = failureOf(results)
    if (failure !== undefined) fail(failure)
    await stream.send(responseOf(results))
    window.release(bytes)
  }

  const startAll = async () => {
    let path: unknown
    for await (const request of stream.frames) {
      const write = await prepareWrite(request, ports)
      if (isError(write)) return write
      const bytes = requestOverheadBytes + writeBytesOf(request.records)
      await window.acquire(bytes)
      const lease = await reserveWrite(ports.memory, bytes, stream)
      if (write.path !== path) await responses.drain()
      path = write.path
      if (hasFailed) return void lease.release()
      const writing = write.run(inOrder).finally(() => lease.release())
      writing.catch(fail)
      responses.run(() => respond(writing, bytes)).catch(fail)
    }
    return undefined
  }

  try {
    return await Promise.race([failed.promise, startAll().finally(() => responses.drain())])
  } finally {
    await responses.drain()
  }
}

/**
 * Each idempotency key is a producer of its own, so a leader cannot check the order of two keyed
 * batches. A batch is therefore sent only when the partition's previous one is acknowledged. If B
 * were written although A had failed, the retry of both would store A after B.
 */
function createSequencer(): Sequencer {
  const lastWrites = new Map<string, Promise<bigint>>()
  return (target, write) => {
    const name = formatPartition(target)
    const skip = () => {
      const message = 'an earlier request of the stream has failed'
      throw brokerError(kafkaErrors.OPERATION_NOT_ATTEMPTED, `write to ${name}`, { message })
    }
    const writing = lastWrites.get(name)?.then(write, skip) ?? write()
    lastWrites.set(name, writing)
    return writing
  }
}
