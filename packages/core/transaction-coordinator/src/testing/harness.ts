import { isError, type KafkaError, type Result } from '@naru/model'
import type { KeyAndValue } from '@naru/protocol'
import { type TransactionRecord, transactionRecordCodec } from '../record-codec.ts'
import { noProducer, type ProducerIdAndEpoch, type Transaction } from '../transaction.ts'
import { TransactionCoordinator, type TransactionSettings } from '../transaction-coordinator.ts'
import type { ProducerRequest } from '../transitions.ts'

export const timeoutMs = 10_000
export const settings: TransactionSettings = {
  maxTimeoutMs: 60_000,
  idExpirationMs: 1_000_000,
  idExpirationCheckMs: 1_000,
  maxImplicitAddWaitMs: 100,
  maxStateBytes: 4_000,
  sharePercent: 50,
}
const transactionalId = 't'

/** The producer, and optionally its transactional id and principal. */
type Sender = ProducerIdAndEpoch & Partial<ProducerRequest>

/** Filled in when the response is sent. */
export interface Reply {
  outcome: string
  producer: ProducerIdAndEpoch
}

/** A coordinator with its log, clock and marker channel. */
export class Harness {
  /** Committed records. */
  readonly log: KeyAndValue[] = []
  /** Transactions whose markers are in flight. */
  readonly markers: Transaction[] = []
  /** When false, output is held until `commit`. */
  autoCommit = true
  #nowMs = 0
  #nextProducerId = 100n
  #firstProducerId = 0n
  #core = this.#load()

  /** The committed states, in order. */
  get storedStates(): (Transaction | null)[] {
    return this.log.map((record) => decode(record).transaction)
  }

  get stored(): Transaction | null | undefined {
    return this.storedStates.at(-1)
  }

  sizeBytes(owner?: string): number {
    return this.#core.heldBy(owner)
  }

  init(
    producer = noProducer,
    fields: { timeoutMs?: number; transactionalId?: string; principal?: string } = {},
  ): Reply {
    const request = { transactionalId, timeoutMs, ...producer, ...fields }
    return this.#request((respond) => this.#core.initProducer(request, respond, this.#time))
  }

  /** Initializes a producer that has already reached `producerEpoch`. */
  initAt(producerEpoch: number): ProducerIdAndEpoch {
    const { producerId } = this.init().producer
    const transaction = { ...(this.stored as Transaction), producerEpoch }
    this.log.push(transactionRecordCodec.encode({ transactionalId, transaction }))
    this.failOver()
    return { producerId, producerEpoch }
  }

  add(producer: Sender, indexes = [0], transactionVersion = 0): Reply {
    const request = partitionsRequest(producer, indexes, transactionVersion)
    return this.#request((respond) => this.#core.addPartitions(request, respond, this.#time))
  }

  verify(producer: ProducerIdAndEpoch, indexes: number[]): Result<boolean[]> | undefined {
    const results: Result<boolean[]>[] = []
    this.#core.verifyPartitions(partitionsRequest(producer, indexes, 0), (r) => results.push(r))
    this.commit()
    return results[0]
  }

  end(producer: Sender, outcome: 'commit' | 'abort', transactionVersion = 0): Reply {
    const request = {
      transactionalId,
      ...producer,
      isCommit: outcome === 'commit',
      transactionVersion,
    }
    return this.#request((respond) => this.#core.endTransaction(request, respond, this.#time))
  }

  finishMarkers(): void {
    for (const prepared of this.markers.splice(0)) this.#core.onMarkersWritten(prepared, this.#time)
    this.#afterStep()
  }

  advance(ms: number): void {
    this.#nowMs += ms
    if (this.#nowMs >= this.#core.nextDeadlineMs) this.#core.expire(this.#time)
    for (const id of this.#ids) this.#core.applyRetention(id, this.#time)
    this.#afterStep()
  }

  /** With an error, the records commit only after the wait for them has timed out. */
  commit(error?: KafkaError): void {
    const { records, responses } = this.#core.drain()
    this.log.push(...records.map(transactionRecordCodec.encode))
    for (const respond of responses) respond(error)
  }

  /** Loses the markers in flight, and all but the first `survivors` uncommitted records. */
  failOver(survivors = 0): void {
    const records = this.#core.drain().records.slice(0, survivors)
    this.log.push(...records.map(transactionRecordCodec.encode))
    this.markers.length = 0
    this.#core = this.#load()
    this.#afterStep()
  }

  /** Fails over to a coordinator of a recovered quorum, whose ids start at `firstProducerId`. */
  recoverQuorum(firstProducerId: bigint): void {
    this.#firstProducerId = firstProducerId
    this.#nextProducerId = firstProducerId
    this.failOver()
  }

  #load(): TransactionCoordinator {
    const core: TransactionCoordinator = new TransactionCoordinator(settings, {
      allocateProducerId: () => this.#nextProducerId++,
      firstProducerId: () => this.#firstProducerId,
      usedBytes: (owner) => core.heldBy(owner),
      onLimitReached: () => {},
      writeMarkers: (prepared) => this.markers.push(prepared),
    })
    for (const record of this.log) core.replay(decode(record))
    for (const id of this.#ids) core.onLoaded(id, 0, this.#time)
    return core
  }

  #request(
    send: (respond: (result: Result<ProducerIdAndEpoch | undefined>) => void) => void,
  ): Reply {
    const reply = { outcome: 'pending', producer: noProducer }
    send((result) => {
      const { producerId, producerEpoch } = isError(result) ? noProducer : (result ?? noProducer)
      reply.outcome = isError(result) ? result.name : 'ok'
      reply.producer = { producerId, producerEpoch }
    })
    this.#afterStep()
    return reply
  }

  #afterStep(): void {
    if (this.autoCommit) this.commit()
  }

  get #ids(): Set<string> {
    return new Set(this.log.map((record) => decode(record).transactionalId))
  }

  get #time() {
    return { nowMs: this.#nowMs, timestampMs: 1_700_000_000_000 + this.#nowMs }
  }
}

function decode({ key, value }: KeyAndValue): TransactionRecord {
  return transactionRecordCodec.decode(key, value) as TransactionRecord
}

function partitionsRequest(
  producer: ProducerIdAndEpoch,
  indexes: number[],
  transactionVersion: number,
) {
  const partitions = indexes.map((partition) => ({ topic: 'orders', partition }))
  return { transactionalId, ...producer, partitions, transactionVersion }
}
