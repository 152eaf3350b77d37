/**
 * A *replay* reads a part of an input partition again, and processes only the records that an
 * earlier release had left in a regrouped topic (runtime/rewinds.ts).
 *
 * It lives in the offset metadata, so it ends with the topic or with a reset of the offsets. In
 * ` replay=2s;5,0,9;3`, it ends at offset 100, which is 2s in base 36. The other numbers count back
 * from there: to the first unprocessed record for each regrouped partition, and then to each
 * unprocessed record without a key.
 */
import { partitionForKey } from '@naru/client'
import type { InputRecord } from './ports.ts'

export interface Replay {
  readonly end: bigint
  /** By the partition of the regrouped topic. `end` if that has processed all of its records. */
  readonly starts: readonly bigint[]
  readonly keyless: readonly bigint[]
}

export function encodeReplay({ end, starts, keyless }: Replay): string {
  const list = (offsets: readonly bigint[]) => offsets.map((it) => (end - it).toString(36)).join()
  return ` replay=${end.toString(36)};${list(starts)};${list(keyless)}`
}

export function replayIn(metadata: string): Replay | undefined {
  const [, endText, starts = '', keyless = ''] = / replay=(\w+);(\S+);(\S*)/.exec(metadata) ?? []
  if (endText === undefined) return undefined
  const parse = (text: string) => BigInt(Number.parseInt(text, 36))
  const end = parse(endText)
  const list = (text: string) => (text ? text.split(',').map((it) => end - parse(it)) : [])
  return { end, starts: list(starts), keyless: list(keyless) }
}

export function wasProcessed({ end, starts, keyless }: Replay, { offset, key }: InputRecord) {
  if (offset >= end) return false
  if (key === null) return !keyless.includes(offset)
  return offset < (starts[partitionForKey(key, starts.length)] as bigint)
}
