/** Yields the number of bytes to read next; a negative number skips bytes. */
export type Parser = Generator<number, never, Buffer>

const empty = Buffer.alloc(0)

/** Feeds a parser from a stream. Skipped bytes are neither buffered nor copied. */
export class StreamParser {
  readonly #parser: Parser
  /** Bytes received so far for an incomplete read. */
  #partial: Buffer = empty
  #needed: number

  constructor(parser: Parser) {
    this.#parser = parser
    this.#needed = parser.next().value
  }

  /** The parser does not retain `chunk`, so the caller may reuse it. */
  push(chunk: Buffer): void {
    let position = 0
    for (;;) {
      const remaining = chunk.length - position
      if (this.#needed < 0) {
        const skipped = Math.min(remaining, -this.#needed)
        position += skipped
        this.#needed += skipped
        if (this.#needed < 0) return
        this.#advance(empty)
        continue
      }
      const missing = this.#needed - this.#partial.length
      if (remaining < missing) {
        if (remaining > 0) this.#partial = Buffer.concat([this.#partial, chunk.subarray(position)])
        return
      }
      const end = chunk.subarray(position, position + missing)
      const bytes = this.#partial.length === 0 ? end : Buffer.concat([this.#partial, end])
      position += missing
      this.#partial = empty
      this.#advance(bytes)
    }
  }

  #advance(bytes: Buffer): void {
    this.#needed = this.#parser.next(bytes).value
  }
}
