/**
 * With ksqlDB's semantics, the state is a k-minimum-values sketch (Bar-Yossef et al., 2002): the
 * smallest hashes, sorted, in a buffer. It is exact until it is full, and then has a standard error
 * of 1/sqrt(capacity).
 */
import { hash } from 'node:crypto'
import { fingerprint } from '../../types/compare.ts'
import { BIGINT, BYTES } from '../../types/sql-type.ts'
import { aggregate, withFormer } from '../builders.ts'
import { type Aggregator, ANY, type BoundCall } from '../definition.ts'
import { counter } from './numeric.ts'

const capacity = 4096
const hashBytes = 6

const sizeOf = (sketch: Buffer) => sketch.length / hashBytes
const hashAt = (sketch: Buffer, index: number) => sketch.readUIntBE(index * hashBytes, hashBytes)

/** Inserts the hash at the start of `bytes`. */
function insert(sketch: Buffer, bytes: Buffer): Buffer {
  const value = hashAt(bytes, 0)
  let [low, high] = [0, sizeOf(sketch)]
  while (low < high) {
    const middle = (low + high) >> 1
    const other = hashAt(sketch, middle)
    if (other === value) return sketch
    if (other < value) low = middle + 1
    else high = middle
  }
  if (low === capacity) return sketch
  const at = low * hashBytes
  const parts = [sketch.subarray(0, at), bytes.subarray(0, hashBytes), sketch.subarray(at)]
  return Buffer.concat(parts, Math.min(sizeOf(sketch) + 1, capacity) * hashBytes)
}

const estimateWarning = `is an estimate, because a group has at least ${capacity} values. COUNT(DISTINCT x) is exact`

const create = ({ onInexact }: BoundCall): Aggregator<Buffer> => ({
  stateType: BYTES,
  initial: () => Buffer.alloc(0),
  add: (sketch, [value = null]) =>
    value === null ? sketch : insert(sketch, hash('md5', fingerprint(value), 'buffer')),
  merge(first, second) {
    let [merged, other] = first.length > second.length ? [first, second] : [second, first]
    for (; other.length > 0; other = other.subarray(hashBytes)) merged = insert(merged, other)
    return merged
  },
  result(sketch) {
    if (sizeOf(sketch) < capacity) return BigInt(sizeOf(sketch))
    onInexact?.(estimateWarning)
    return BigInt(Math.round(((capacity - 1) * 256 ** hashBytes) / hashAt(sketch, capacity - 1)))
  },
})

export const countDistinct = withFormer(
  aggregate(
    'COUNT_DISTINCT',
    `The number of distinct values, as \`COUNT(DISTINCT x)\`. With ksqlDB's semantics: an estimate from ${capacity} values on, with a standard error of 1.6%.`,
    { parameters: [ANY], returns: BIGINT, isDistinct: true, create: () => counter },
  ),
  { parameters: [ANY], returns: BIGINT, create },
)
