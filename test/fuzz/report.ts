/** The request counts and failures of a fuzzing run. */
export class Report {
  /** Request counts by target and outcome. */
  readonly outcomes = new Map<string, Map<string, number>>()
  /** One example of each kind of failure. */
  readonly failures = new Map<string, string>()
  requests = 0

  count(target: string, outcome: string): void {
    const counts = this.outcomes.get(target) ?? new Map<string, number>()
    this.outcomes.set(target, counts.set(outcome, (counts.get(outcome) ?? 0) + 1))
    this.requests++
  }

  fail(kind: string, cause: unknown): void {
    const detail = cause instanceof Error ? cause.stack : cause
    // Extreme strings are long repetitions.
    const shorten = (text: string) => text.replace(/(.{1,6}?)\1{20,}/gu, '$1$1$1…')
    if (!this.failures.has(kind)) this.failures.set(kind, shorten(`${kind}: ${detail}`))
  }

  /** One row per target, with its most frequent errors. */
  table(): string {
    const rows = [...this.outcomes].map(([target, counts]) => {
      const total = counts.values().reduce((sum, count) => sum + count, 0)
      const percent = (count = 0) => `${Math.round((100 * count) / total)}%`
      const errors = [...counts]
        .filter(([outcome]) => outcome !== 'ok')
        .sort(([, a], [, b]) => b - a)
        .slice(0, 3)
        .map(([outcome, count]) => `${outcome} ${percent(count)}`)
      return row(target, String(total), percent(counts.get('ok')), errors.join(', '))
    })
    return [row('API', 'requests', 'ok', 'most frequent errors'), ...rows.sort()].join('\n')
  }
}

function row(target: string, requests: string, ok: string, errors: string): string {
  return `${target.padEnd(38)} ${requests.padStart(8)} ${ok.padStart(5)}  ${errors}`
}
