/** Shared with the UI. */

interface Status {
  readonly connector: { readonly state: string }
  readonly tasks: readonly {
    readonly state: string
    readonly retrying?: object
    readonly table_counts?: Readonly<Record<string, number>>
  }[]
}

/** A worker reports only Kafka's states, and adds `retrying` to them. */
export function taskState({ state, retrying }: Status['tasks'][number]): string {
  return retrying === undefined ? state : 'RETRYING'
}

/** A worker reports a connector as running whatever the state of its tasks and tables. */
export function overallState({ connector, tasks }: Status): string {
  const states = new Set(tasks.map(taskState))
  if (states.has('FAILED')) return 'FAILED'
  if (connector.state !== 'RUNNING') return connector.state
  const isStalled = tasks.some(
    ({ table_counts: counts }) => counts?.['SET_ASIDE'] || counts?.['WAITING'],
  )
  if (states.size > 1 || isStalled) return 'DEGRADED'
  return [...states][0] ?? 'NO_TASKS'
}
