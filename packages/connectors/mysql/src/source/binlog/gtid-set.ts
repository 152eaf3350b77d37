/** The first and the last number of consecutive transactions. */
type Interval = [bigint, bigint]

/** A set of global transaction ids, in the text form `UUID:1-5:8[:TAG:1-2][,UUID...]`. */
export class GtidSet {
  /** Sorted, disjoint intervals by `UUID` or `UUID:TAG`. */
  readonly #sources = new Map<string, Interval[]>()

  constructor(text: string) {
    for (const entry of text.toLowerCase().match(/[^\s,]+/g) ?? []) {
      const [uuid = '', ...items] = entry.split(':')
      let source = uuid
      for (const item of items) {
        const [first = '', last = first] = item.split('-')
        if (/^\d/.test(item)) this.#insert(source, BigInt(first), BigInt(last))
        else source = `${uuid}:${item}`
      }
    }
  }

  /** Adds `UUID[:TAG]:NUMBER`. */
  add(gtid: string): void {
    const colon = gtid.lastIndexOf(':')
    const number = BigInt(gtid.slice(colon + 1))
    this.#insert(gtid.slice(0, colon), number, number)
  }

  isSupersetOf(other: GtidSet): boolean {
    return other.#sources.entries().every(([source, intervals]) => {
      const own = this.#sources.get(source) ?? []
      return intervals.every(([first, last]) => own.some(([a, b]) => a <= first && last <= b))
    })
  }

  /** The highest GTID of each source, those with the most transactions first. */
  get ends(): string[] {
    return [...this.#sources]
      .map(([source, intervals]) => ({ source, last: intervals.at(-1)?.[1] ?? 0n }))
      .sort((a, b) => Number(b.last - a.last))
      .map(({ source, last }) => `${source}:${last}`)
  }

  #insert(source: string, first: bigint, last: bigint): void {
    const intervals = this.#sources.get(source) ?? []
    const latest = intervals.at(-1)
    if (latest?.[1] === first - 1n) {
      latest[1] = last
      return
    }
    const before = intervals.filter(([, end]) => end < first - 1n)
    const after = intervals.filter(([start]) => start > last + 1n)
    const merged: Interval = [first, last]
    for (const [start, end] of intervals.slice(before.length, intervals.length - after.length)) {
      if (start < merged[0]) merged[0] = start
      if (end > merged[1]) merged[1] = end
    }
    this.#sources.set(source, [...before, merged, ...after])
  }

  toString(): string {
    let text = ''
    let previous = ''
    for (const [source, intervals] of this.#sorted()) {
      const uuid = source.slice(0, 36)
      text += uuid === previous ? source.slice(36) : `,${source}`
      for (const [first, last] of intervals) {
        text += first === last ? `:${first}` : `:${first}-${last}`
      }
      previous = uuid
    }
    return text.slice(1)
  }

  /** The form in COM_BINLOG_DUMP_GTID. Only MySQL 8.3 and later know the variant with tags. */
  encode(): Buffer {
    const sources = this.#sorted()
    const hasTags = sources.some(([source]) => source.includes(':'))
    const count = BigInt(sources.length)
    const parts = [uint64(hasTags ? (1n << 56n) | (count << 8n) | 1n : count)]
    for (const [source, intervals] of sources) {
      const [uuid = '', tag = ''] = source.split(':')
      parts.push(Buffer.from(uuid.replaceAll('-', ''), 'hex'))
      if (hasTags) parts.push(Buffer.of(tag.length << 1), Buffer.from(tag))
      parts.push(uint64(BigInt(intervals.length)))
      for (const [first, last] of intervals) parts.push(uint64(first), uint64(last + 1n))
    }
    return Buffer.concat(parts)
  }

  #sorted(): [string, Interval[]][] {
    return [...this.#sources].sort(([a], [b]) => (a < b ? -1 : 1))
  }
}

function uint64(value: bigint): Buffer {
  const buffer = Buffer.alloc(8)
  buffer.writeBigUInt64LE(value)
  return buffer
}
