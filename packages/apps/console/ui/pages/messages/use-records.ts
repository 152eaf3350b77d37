import { useEffect, useRef, useState } from 'preact/hooks'
import type { Partition, RecordsFrame, TopicRecord } from '../../../src/api-types.ts'
import { type ApiError, path, retrying, stream } from '../../lib/api.ts'
import { useIsHidden } from '../../lib/visibility.ts'

export interface Search {
  readonly from: 'newest' | 'oldest' | { timestampMs: number } | { offset: string }
  readonly partition: number | undefined
  readonly filter: string
  readonly where: string
  readonly keyFormat: string
  readonly valueFormat: string
}

export interface TopicShape {
  readonly name: string
  readonly partitions: readonly Partition[]
}

export interface Results {
  readonly records: readonly TopicRecord[]
  readonly scanned: number
  readonly undecoded: number
  readonly gaps: readonly string[]
  readonly remaining: number
  readonly unavailable: readonly number[]
  readonly isReading: boolean
  readonly error: ApiError | undefined
}

/** Beyond this number, the records that were read first are dropped. */
const maxRecords = 5000
const maxGaps = 10
const recordsPerLoad = 500
/** A hidden tab catches up periodically instead of holding a connection. */
const hiddenIntervalMs = 5000
const initial: Results = {
  records: [],
  scanned: 0,
  undecoded: 0,
  gaps: [],
  remaining: 0,
  unavailable: [],
  isReading: true,
  error: undefined,
}

/**
 * From `newest`, follows the topic unless paused. Otherwise reads until `loadMore` is needed. Each
 * request continues at the position of the last frame, so neither a pause nor a failure of a broker
 * or the console leaves a gap. The search must not change; remount instead.
 */
export function useRecords(
  { name: topic, partitions }: TopicShape,
  search: Search,
  isPaused: boolean,
) {
  const [results, setResults] = useState(initial)
  const [loads, setLoads] = useState(0)
  const position = useRef<RecordsFrame['position'] | undefined>(undefined)
  const { current: fixed } = useRef(search)
  const isTail = fixed.from === 'newest'
  const isPolling = useIsHidden() && isTail && !isPaused
  // A new request notices at once that partitions were added or went offline.
  const followed = isTail ? partitions.map(({ leader }) => leader >= 0).join() : ''
  useEffect(() => {
    const update = (changes: Partial<Results>) => setResults((last) => ({ ...last, ...changes }))
    const hasStarted = position.current !== undefined
    update({ isReading: !(isPaused && hasStarted) })
    if (isPaused && hasStarted) return undefined
    const ending = new AbortController()
    const { signal } = ending
    const read = async () => {
      const range = isTail ? { follow: !isPaused && !isPolling } : { limit: recordsPerLoad }
      const body = { ...fixed, ...range, position: position.current }
      for await (const frame of stream<RecordsFrame>('POST', path`/topics/${topic}/search`, {
        body,
        signal,
      })) {
        if (signal.aborted) return
        position.current = frame.position
        setResults((last) => append(last, frame))
      }
      update({ isReading: false })
      if (isPolling) setTimeout(() => signal.aborted || setLoads(loads + 1), hiddenIntervalMs)
    }
    void retrying(read, signal, (error) => update({ error, isReading: false }))
    return () => ending.abort()
  }, [topic, fixed, isTail, isPaused, isPolling, followed, loads])
  return { ...results, loadMore: () => setLoads(loads + 1) }
}

function append(
  last: Results,
  { records, scanned, undecoded, gaps, remaining, unavailable }: RecordsFrame,
): Results {
  return {
    records: [...last.records, ...records].slice(-maxRecords),
    scanned: last.scanned + scanned,
    undecoded: last.undecoded + undecoded,
    gaps: [...last.gaps, ...gaps].slice(-maxGaps),
    remaining,
    unavailable,
    isReading: true,
    error: undefined,
  }
}
