import { RetriableError } from '@naru/connect-api'
import { ReceiveQueue } from '@naru/relational'
import type { Session } from '../connection.ts'
import { undecodable } from '../errors.ts'
import { decompress } from './binlog/compression.ts'
import { type BinlogEvent, EventDecoder, type FilePosition } from './binlog/events.ts'
import type { BinlogPosition } from './binlog-position.ts'
import { ReplicationConnection } from './replication-connection.ts'
import { replicaId, type SourceContext } from './source-config.ts'

/** Random access to the log, beside the stream that the connector follows. */
export interface BinlogFiles {
  /** The names of the files, oldest first. */
  list(): Promise<string[]>
  /** The events from `start` to the present end of the log. */
  scan(start: FilePosition): AsyncIterable<BinlogEvent[]>
}

/** The binlog of the server that `session` is connected to. Each read has its own connection. */
export class Binlog implements BinlogFiles {
  readonly #context: SourceContext
  readonly #session: Session

  constructor(context: SourceContext, session: Session) {
    this.#context = context
    this.#session = session
  }

  /** Streams the events after `start` without end. Yields empty batches while the log is idle. */
  async *follow(start: BinlogPosition): AsyncGenerator<BinlogEvent[]> {
    yield* decompress(this.#dump(start, replicaId(this.#context)))
    throw new RetriableError('MySQL ended the binlog stream')
  }

  async list(): Promise<string[]> {
    return (await this.#session.query('SHOW BINARY LOGS')).map((row) => row['Log_name'] as string)
  }

  scan({ file, pos }: FilePosition): AsyncIterable<BinlogEvent[]> {
    return this.scanAfter({ file, pos })
  }

  /** Like `scan`, also after a set of GTIDs. */
  scanAfter(start: BinlogPosition): AsyncIterable<BinlogEvent[]> {
    // With server id 0, the stream stops at the end of the log. The connector's own id would make
    // MySQL close the stream of `follow`, because each replica may have only one.
    return decompress(this.#dump(start, 0))
  }

  async *#dump(start: BinlogPosition, serverId: number): AsyncGenerator<BinlogEvent[]> {
    using connection = new ReplicationConnection(this.#session.endpoint, this.#context.signal)
    const queue = new ReceiveQueue<BinlogEvent>(this.#context, connection)
    const decoder = new EventDecoder()
    await connection.dump(start, serverId, {
      event(bytes) {
        try {
          const event = decoder.decode(bytes)
          if (event !== undefined) queue.push(event, bytes.length)
        } catch (error) {
          queue.fail(undecodable(error as Error))
        }
      },
      end: () => queue.end(),
      fail: (error) => queue.fail(error),
    })
    yield* queue.batches()
  }
}
