import type { RemoteClient } from '@naru/replicas'
import { ReadStream, type ReadStreamOptions } from './read-stream.ts'
import type { Reader, Readers } from './readers.ts'

/** A reader has several positions in a partition if it relays the fetches of other clients. */
const maxStreamsPerReader = 64

export interface StreamTableOptions extends Pick<ReadStreamOptions, 'source' | 'limits' | 'clock'> {
  readonly readers: Readers
}

/**
 * The streams of one partition (read-stream.ts). A fetch does not say which stream it continues, so
 * that is found by its client and offset.
 */
export class StreamTable {
  readonly #options: StreamTableOptions
  /** From oldest to newest. */
  readonly #streams = new Map<Reader, Set<ReadStream>>()

  constructor(options: StreamTableOptions) {
    this.#options = options
  }

  /** The stream that a poll continues, or else a new one. Undefined if there are too many. */
  streamAt(client: RemoteClient, offset: bigint): ReadStream | undefined {
    const reader = this.#options.readers.find(client)
    const siblings = [...((reader && this.#streams.get(reader)) ?? [])]
    const stream = siblings.findLast((it) => it.continuesAt(offset))
    if (stream !== undefined) return stream
    // The reader has probably moved to another offset, so what was read ahead for it is released.
    for (const sibling of siblings) sibling.suspend()
    if (siblings.length >= maxStreamsPerReader) siblings[0]?.close()
    return this.#open(client, offset)
  }

  clear(): void {
    for (const streams of this.#streams.values()) for (const stream of streams) stream.close()
  }

  #open(client: RemoteClient, offset: bigint): ReadStream | undefined {
    const { readers, source, limits, clock } = this.#options
    return readers.open(client, (reader, onReadClosed) => {
      const streams = this.#streams.get(reader) ?? new Set()
      const onClosed = () => {
        streams.delete(stream)
        if (streams.size === 0) this.#streams.delete(reader)
        onReadClosed()
      }
      const stream = new ReadStream({ reader, source, limits, clock, offset, onClosed })
      this.#streams.set(reader, streams.add(stream))
      return stream
    })
  }
}
