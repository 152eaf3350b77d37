const firstPauseMs = 10_000
const maxPauseMs = 6 * 3_600_000
/** After this long without a reload, the next pause is the first one again. */
const quietMs = 4 * maxPauseMs

/**
 * Spaces the requested reloads of each table. An application that writes an invalid value every
 * minute, and then corrects it, would otherwise have its table read in full every minute.
 */
export class ReloadPacing {
  readonly #tables = new Map<string, { readonly startMs: number; readonly pauseMs: number }>()

  allows(table: string, nowMs: number): boolean {
    const last = this.#tables.get(table)
    return last === undefined || nowMs >= last.startMs + last.pauseMs
  }

  onStarted(table: string, nowMs: number): void {
    const last = this.#tables.get(table)
    const isFirst = last === undefined || nowMs - last.startMs >= quietMs
    const pauseMs = isFirst ? firstPauseMs : Math.min(4 * last.pauseMs, maxPauseMs)
    this.#tables.set(table, { startMs: nowMs, pauseMs })
  }
}
