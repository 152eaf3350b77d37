/** Gaps and open transactions as JSON, in which offsets are exact numbers. */
import type { Gap, OpenTransaction } from '@naru/client'

/** With its defaults, nginx rejects a response whose headers exceed 4 KiB. */
const maxHeaderBytes = 1_500
const maxPendingNotices = 10_000

export function renderGap({ topic, partition, kind, offset, nextOffset }: Gap): string {
  const fields = `"kind":"${kind}","offset":${offset},"next_offset":${nextOffset}`
  return `{"topic":${JSON.stringify(topic)},"partition":${partition},${fields}}`
}

export function renderOpenTransaction(open: OpenTransaction): string {
  const fields = `"last_stable_offset":${open.lastStableOffset},"high_watermark":${open.highWatermark}`
  return `{"topic":${JSON.stringify(open.topic)},"partition":${open.partition},${fields}}`
}

/** Notices that wait for a response header, because Confluent's body has no place for them. */
export class NoticeHeader {
  readonly #pending = new Set<string>()

  get isEmpty(): boolean {
    return this.#pending.size === 0
  }

  add(json: string): void {
    if (this.#pending.size < maxPendingNotices) this.#pending.add(json)
  }

  /** Removes as many notices as fit in one header, and returns them as a JSON array. */
  take(): string {
    const taken: string[] = []
    let bytes = 0
    for (const json of this.#pending) {
      bytes += json.length + 1
      if (bytes > maxHeaderBytes) break
      taken.push(json)
      this.#pending.delete(json)
    }
    return `[${taken}]`
  }
}
