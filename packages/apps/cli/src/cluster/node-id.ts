import { usageError } from '@naru/cli-kit'
import { integerList } from '@naru/cli-kit/program'

/** The Kafka protocol uses -1 for "no node". */
export function nodeIdOrNull(id: number): number | null {
  return id < 0 ? null : id
}

/** Parses a comma-separated list of distinct broker ids. */
export function brokerIds(flag: string): (text: string) => number[] {
  return (text) => {
    const ids = integerList(flag, 0)(text)
    if (new Set(ids).size === ids.length) return ids
    throw usageError(`${flag} has a duplicate broker id: "${text}"`)
  }
}
