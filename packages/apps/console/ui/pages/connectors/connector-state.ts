import type { Config } from './connect-api.ts'

export interface TaskTable {
  readonly table: string
  readonly state: string
  readonly reason?: string
  readonly remedy?: string
  readonly key?: string
  readonly column?: string
  readonly lag?: number
}

export interface Task {
  readonly id: number
  readonly state: string
  readonly worker_id: string | null
  readonly trace?: string
  readonly retrying?: { readonly reason: string; readonly since: string }
  readonly warning?: string
  readonly tables?: readonly TaskTable[]
  readonly table_counts?: Readonly<Record<string, number>>
}

export interface Connector {
  readonly info: { readonly config: Config }
  readonly status: {
    readonly name: string
    readonly type: string
    readonly connector: { readonly state: string; readonly trace?: string }
    readonly tasks: readonly Task[]
  }
}

export const unknownState = 'UNKNOWN'

/** The last known config, without the states that may no longer hold. */
export function withUnknownState({ info, status }: Connector): Connector {
  const tasks = status.tasks.map(({ id }) => ({ id, state: unknownState, worker_id: null }))
  return { info, status: { ...status, connector: { state: unknownState }, tasks } }
}
