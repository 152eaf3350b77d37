import type { Gap } from '@naru/client'

/** Parses the messages of `GapError` about partition 0 of a topic. */
export function gapsIn(text: string, topic: string): Gap[] {
  const gap = (kind: Gap['kind'], offset = '', next = '0', step = 0n) => {
    return { topic, partition: 0, kind, offset: BigInt(offset), nextOffset: BigInt(next) + step }
  }
  const all = (pattern: RegExp) => [...text.matchAll(pattern)]
  return [
    ...all(/Offsets (\d+) to (\d+) .* deleted/g).map(([, from, to]) =>
      gap('deleted', from, to, 1n),
    ),
    ...all(/Offset (\d+) .* from offset (\d+)/g).map(([, from, to]) => gap('truncated', from, to)),
    ...all(/recreated; .* from offset (\d+)/g).map(([, from]) => gap('recreated', from)),
  ]
}
