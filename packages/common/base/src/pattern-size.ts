/**
 * Bounds the cost of compiling an RE2 pattern. RE2 matches in linear time, but it compiles a
 * counted repetition to that many copies of its operand. A group of 1,000 characters followed by
 * `{1000}` thus becomes a million instructions, which take about 200 MB. Neither the length of the
 * text nor the size of the finished program can prevent this, so the size is computed beforehand.
 */

const defaultMaxSize = 32_768

/** A quoted literal or flags, an escape, a class, a counted repetition or a single character. */
const tokens =
  /(\\Q.*?(?:\\E|$)|\(\?[\w-]*\))|\\[pPx]\{[^}\\]*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\{(\d+)(?:,(\d*))?\}|./gs

/** @throws RangeError if the pattern's {@link expandedSize} exceeds `maxSize`. */
export function checkPatternSize(pattern: string, maxSize = defaultMaxSize): void {
  const size = expandedSize(pattern)
  if (size <= maxSize) return
  throw new RangeError(`Pattern must expand to at most ${maxSize} characters, got ${size}`)
}

/** An upper bound for the size of a pattern with its counted repetitions written out. */
export function expandedSize(pattern: string): number {
  const groupStarts: number[] = []
  let size = 0
  let operandSize = 1
  for (const [token, quotedOrFlags, min, max] of pattern.matchAll(tokens)) {
    if (min !== undefined) {
      const copies = Math.max(1, Number(max || min))
      size += (copies - 1) * operandSize
      operandSize *= copies
      continue
    }
    size += quotedOrFlags?.length ?? 1
    if (token === '(') groupStarts.push(size - 1)
    if (token === ')') operandSize = size - (groupStarts.pop() ?? 0)
    // After flags or an empty literal, a repetition applies to the operand before.
    else if (quotedOrFlags === undefined) operandSize = 1
  }
  return size
}
