import { ConnectError, RetriableError } from '@naru/connect-api'
import { ReceiveQueue } from '@naru/relational'
import pg from 'pg'
import { lostSlotHint } from '../errors.ts'
import { formatLsn } from './lsn.ts'
import { decodeMessage, type LogMessage, postgresEpoch } from './pgoutput.ts'
import type { SourceContext } from './source-config.ts'
import { type DecodeText, negotiateEncoding } from './text-encoding.ts'

/** Well below `wal_sender_timeout`. The server's pings are not read under backpressure. */
const statusIntervalMs = 2000

/** The "Streaming Replication Protocol" of the PostgreSQL manual, on a replication connection. */
export class ReplicationStream {
  readonly #context: SourceContext
  readonly #socket: pg.Connection['stream']
  readonly #queue: ReceiveQueue<LogMessage>
  readonly decodeText: DecodeText
  #acknowledged = 0n
  #timer: { cancel(): void } | undefined

  /** Streams the transactions that commit at or after `start`. */
  static async open(
    context: SourceContext,
    client: pg.Client,
    start: bigint,
  ): Promise<ReplicationStream> {
    return new ReplicationStream(context, client, start, await negotiateEncoding(client))
  }

  private constructor(
    context: SourceContext,
    client: pg.Client,
    start: bigint,
    decodeText: DecodeText,
  ) {
    this.decodeText = decodeText
    this.#context = context
    this.#socket = client.connection.stream
    this.#queue = new ReceiveQueue(context, this.#socket)
    context.resources.defer(() => this.#timer?.cancel())
    client.connection.once('replicationStart', () => this.#sendStatus())
    client.connection.on('copyData', ({ chunk }) => this.#receive(chunk))
    const { 'slot.name': slot, 'publication.name': publication } = context.config
    // PostgreSQL 18 only warns of a missing publication, and then skips the changes.
    client.on('notice', ({ code }) => {
      if (code === '55000') this.#queue.fail(missingPublication(publication))
    })
    const options = `proto_version '1', publication_names '"${publication}"'`
    client.query(`START_REPLICATION SLOT "${slot}" LOGICAL ${formatLsn(start)} (${options})`).then(
      () => this.#queue.fail(new RetriableError('PostgreSQL ended the replication stream')),
      (error) => this.#queue.fail(explainSlotError(error, publication)),
    )
  }

  batches(): AsyncIterable<LogMessage[]> {
    return this.#queue.batches()
  }

  /**
   * Lets the server discard the transactions that committed before `lsn`. It must be exact: the
   * next commit record can start at `lsn` itself.
   */
  acknowledge(lsn: bigint): void {
    if (lsn > this.#acknowledged) this.#acknowledged = lsn
    if (this.#timer !== undefined) this.#sendStatus()
  }

  #receive(data: Buffer): void {
    try {
      const message = decodeMessage(data, this.decodeText)
      // A server that shuts down asks until everything is acknowledged.
      if (message?.kind === 'keepalive' && message.wantsReply) this.#context.requestCommit()
      if (message !== undefined) this.#queue.push(message, data.length)
    } catch (error) {
      this.#queue.fail(error as Error)
    }
  }

  /** Sends a CopyData message with a standby status update: written, flushed, applied and time. */
  #sendStatus(): void {
    this.#timer?.cancel()
    if (!this.#socket.writable) return
    const { clock } = this.#context
    const frame = Buffer.alloc(39)
    frame.write('d')
    frame.writeUInt32BE(frame.length - 1, 1)
    frame.write('r', 5)
    for (const offset of [6, 14, 22]) frame.writeBigUInt64BE(this.#acknowledged, offset)
    frame.writeBigInt64BE(BigInt(Math.floor(clock.now())) * 1000n - postgresEpoch, 30)
    this.#socket.write(frame)
    this.#timer = clock.setTimer(statusIntervalMs, () => this.#sendStatus())
  }
}

function missingPublication(name: string): ConnectError {
  return new ConnectError(`Publication ${name} did not exist when a change was written`, {
    hint:
      'Such changes cannot be read, even if the publication is recreated. To take a new snapshot, ' +
      'stop the connector, drop its slot and reset its offsets.',
  })
}

function explainSlotError(error: Error, publication: string): Error {
  if (!(error instanceof pg.DatabaseError)) return error
  if (error.code === '42704' && error.message.startsWith('publication')) {
    return missingPublication(publication)
  }
  // The slot was dropped or invalidated.
  if (error.code === '42704' || error.code === '55000') {
    return new ConnectError(`Cannot stream: ${error.message}`, { cause: error, hint: lostSlotHint })
  }
  if (error.code !== '55006') return error
  const hint = 'If this persists, another connector uses the slot. Give each its own slot.name.'
  return new RetriableError(`Cannot stream: ${error.message}`, { cause: error, hint })
}
