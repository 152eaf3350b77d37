import { batchHeaderBytes, batchSizeAt } from '@naru/records'

/** Returns the start position of each batch in a segment. */
export function batchPositions(segment: Buffer): number[] {
  const positions = [0]
  for (let position = 0; position + batchHeaderBytes <= segment.length;) {
    const size = batchSizeAt(segment, position)
    if (size < batchHeaderBytes) break
    position += size
    if (position < segment.length) positions.push(position)
  }
  return positions
}
