/** `Transact`: a transactional producer that lives as long as its stream. */
import type { Clock, MemoryPool, Timer } from '@naru/base'
import type { ProducerOptions, Transaction } from '@naru/client'
import { isError, type KafkaError, type Result } from '@naru/model'
import type { TransactResponse } from '@naru/proto/v1'
import type { BidiStream } from '../calls/duplex-call.ts'
import { invalidField } from '../calls/rejection.ts'
import type { TransactRequest, TransactStart, TransactStep } from './codec-types.ts'
import { validateRecords } from './record-validation.ts'
import { reserveWrite, writeBytesOf } from './write-memory.ts'
import { parseWriteOptions } from './write-options.ts'

/** Bounds the concurrent metadata lookups of a step. */
const maxWrites = 1_000
/** Ids have an int16 length in the coordinators' logs. */
const maxIdBytes = 32_767
/** Counted for each offset besides its topic name. */
const offsetOverheadBytes = 128
/** Time for retries after a stream has ended, so that its abort survives a failover. */
const abortGraceMs = 10_000
/** Indexed by the value of `naru.v1.TransactionEnd`. */
const ends = [undefined, 'commit', 'abort'] as const

/** Handles one frame at a time. However the stream ends, its open transaction is aborted. */
export async function transact(
  { frames, send, caller, signal }: BidiStream<TransactRequest, TransactResponse>,
  start: TransactRequest['start'],
  { clock, memory }: { readonly clock: Clock; readonly memory: MemoryPool },
): Promise<KafkaError | undefined> {
  if (start === undefined)
    return invalidField('start', 'The first message of the stream must be start')
  const options = parseStart(start)
  if (isError(options)) return options
  // Until the producer is initialized, a late retry would fence the client's next stream.
  let graceMs = 0
  using retries = delayAbort(signal, clock, () => graceMs)
  await using producer = caller.writer.withSignal(retries.signal).producer(options)
  await producer.initTransactions()
  graceMs = abortGraceMs
  await send({ lastOffsets: [] })

  let transaction: Transaction | undefined
  // A function of its own, so that the records are unreachable while the response waits.
  const nextStep = async (): Promise<Result<TransactResponse> | undefined> => {
    const { value: frame } = await frames.next()
    if (frame === undefined || signal.aborted) return undefined
    const { step } = frame
    if (step === undefined) return invalidField('step', 'Expected a step frame after start')
    const invalid = validateStep(step, start.group, clock.now())
    if (invalid !== undefined) return invalid
    using _lease = await reserveWrite(memory, bytesOf(step), { caller, signal })
    transaction ??= await producer.beginTransaction()
    const response = await write(transaction, step, start.group)
    const end = ends[step.end]
    if (end !== undefined) {
      await transaction[end]()
      transaction = undefined
    }
    return response
  }
  for (;;) {
    const result = await nextStep()
    if (result === undefined || isError(result)) return result
    await send(result)
  }
}

/** Returns a signal that aborts `delayMs()` after `source`, or on disposal. */
function delayAbort(source: AbortSignal, clock: Clock, delayMs: () => number) {
  const controller = new AbortController()
  let timer: Timer | undefined
  const schedule = () => {
    timer = clock.setTimer(delayMs(), () => controller.abort())
  }
  if (source.aborted) schedule()
  source.addEventListener('abort', schedule)
  return {
    signal: controller.signal,
    [Symbol.dispose]() {
      source.removeEventListener('abort', schedule)
      timer?.cancel()
      controller.abort()
    },
  }
}

async function write(
  transaction: Transaction,
  { writes, offsets, member }: TransactStep,
  groupId: string,
): Promise<TransactResponse> {
  const { memberId = '', epoch: generationId = -1 } = member ?? {}
  const group = { groupId, memberId, generationId, groupInstanceId: null }
  // A stream that commits no offsets may have no group.
  const offsetsSent = offsets.length > 0 ? transaction.sendOffsets(offsets, group) : undefined
  const recordsSent = transaction.sendAll(
    writes.flatMap(({ topic, partition, records }) =>
      Array.from({ length: records.length }, (_, index) => ({
        ...records.at(index),
        topic,
        partition,
      })),
    ),
  )
  // The memory is in use until both have settled. Rejected offsets also fail the unsent records.
  await Promise.allSettled([offsetsSent, recordsSent])
  const [, written] = await Promise.all([offsetsSent, recordsSent])
  return { lastOffsets: written.map((last) => ({ ...last, offset: String(last.offset) })) }
}

function bytesOf({ writes, offsets }: TransactStep): number {
  let bytes = 0
  for (const { records } of writes) bytes += writeBytesOf(records)
  for (const { topic } of offsets) bytes += offsetOverheadBytes + topic.length
  return bytes
}

function parseStart({
  transactionalId,
  transactionTimeoutMs,
  compression,
  group,
}: TransactStart): Result<ProducerOptions> {
  const invalid = (name: string, problem: string) =>
    invalidField(`start.${name}`, `start.${name} ${problem}`)
  if (transactionalId === '') return invalid('transactional_id', 'is required')
  for (const [name, id] of Object.entries({ transactional_id: transactionalId, group })) {
    const bytes = Buffer.byteLength(id)
    if (bytes > maxIdBytes)
      return invalid(name, `must be at most ${maxIdBytes} bytes, got ${bytes}`)
  }
  if (transactionTimeoutMs < 0)
    return invalid('transaction_timeout_ms', `must be >= 0, got ${transactionTimeoutMs}`)
  const options = parseWriteOptions({ acks: 0, compression })
  if (isError(options)) return options
  return {
    ...options,
    transactionalId,
    ...(transactionTimeoutMs > 0 && { transactionTimeoutMs }),
    // The memory pool already bounds the buffered bytes.
    bufferMemory: Number.POSITIVE_INFINITY,
  }
}

function validateStep(
  { writes, offsets, end }: TransactStep,
  group: string,
  nowMs: number,
): KafkaError | undefined {
  if (!(end in ends)) return invalidField('step.end', `Unknown TransactionEnd ${end}`)
  if (writes.length > maxWrites)
    return invalidField(
      'step.writes',
      `step.writes must have at most ${maxWrites} entries, got ${writes.length}`,
    )
  for (const { topic, records } of writes) {
    if (topic === '') return invalidField('step.writes.topic', 'topic is required')
    const problem = validateRecords(records, nowMs)
    if (problem !== undefined) return invalidField('step.writes.records', problem)
  }
  if (offsets.length > 0 && group === '')
    return invalidField('start.group', 'start.group is required to commit offsets')
  const negative = offsets.find(({ offset }) => offset < 0n)
  return (
    negative && invalidField('step.offsets.offset', `offset must be >= 0, got ${negative.offset}`)
  )
}
