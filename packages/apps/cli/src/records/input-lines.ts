/** Splits a byte stream into lines without decoding it. Only \n and \r\n end a line. */
export async function* linesOf(
  input: AsyncIterable<Buffer>,
  maxBytes: number,
): AsyncGenerator<Buffer> {
  let pending: Buffer[] = []
  let bytes = 0
  for await (const chunk of input) {
    let from = 0
    for (let newline = chunk.indexOf(0x0a); newline >= 0; newline = chunk.indexOf(0x0a, from)) {
      yield joinLine([...pending, chunk.subarray(from, newline)])
      pending = []
      bytes = 0
      from = newline + 1
    }
    if (from === chunk.length) continue
    pending.push(chunk.subarray(from))
    bytes += chunk.length - from
    if (bytes > maxBytes) throw new RangeError(`the line exceeds the limit of ${maxBytes} bytes`)
  }
  if (pending.length > 0) yield joinLine(pending)
}

function joinLine(parts: readonly Buffer[]): Buffer {
  const line = parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)
  return line.at(-1) === 0x0d ? line.subarray(0, -1) : line
}
