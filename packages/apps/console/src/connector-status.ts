/** Shared with the UI. */

interface Status {
  readonly connector: { readonly state: string }
  readonly tasks: readonly {
    readonly state: string
    readonly table_counts?: Readonly<Record<string, number>>
  }[]
}

/** A worker reports a connector as running whatever the state of its tasks and tables. */
export function overallState({ connector, tasks }: Status): string {
  const states = new Set(tasks.map(({ state }) => state))
  if (states.has('FAILED')) return 'FAILED'
  if (connector.state !== 'RUNNING') return connector.state
  const isStalled = tasks.some(
    ({ table_counts: counts }) => counts?.['SET_ASIDE'] || counts?.['WAITING'],
  )
  if (states.size > 1 || isStalled) return 'DEGRADED'
  return [...states][0] ?? 'NO_TASKS'
}
