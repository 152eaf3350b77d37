import { escapeLine, type Result, successLine, type View } from '@naru/cli-kit'
import type { Retrying, TableSummary } from '@naru/connect'
import { type ConnectCommandOptions, callWorker, connectorPath } from './worker-connection.ts'

export interface TaskStatus extends TableSummary {
  readonly id: number
  readonly state: string
  readonly worker_id: string | null
  readonly trace?: string
  readonly retrying?: Retrying
}

export interface ConnectorStatus {
  readonly name: string
  readonly type: string
  readonly connector: { readonly state: string }
  readonly tasks: readonly TaskStatus[]
}

/** The REST API has only Kafka's states, so a retrying task is `RUNNING` or `RESTARTING` there. */
export function taskStateOf({ state, retrying }: TaskStatus): string {
  return retrying === undefined ? state : 'RETRYING'
}

const count = (state: string) => (row: ConnectorStatus) =>
  row.tasks.filter((task) => taskStateOf(task) === state).length

export function describeRetrying({ reason, since }: Retrying): string {
  return escapeLine(`retrying since ${since}: ${reason}`)
}

/** Of the task that has been retrying longest. */
export function retryingOf({ tasks }: ConnectorStatus): Retrying | undefined {
  const all = tasks.flatMap(({ retrying }) => retrying ?? [])
  return all.toSorted((a, b) => a.since.localeCompare(b.since))[0]
}

/** A table whose partitions belong to several tasks counts once for each. */
export function countTables(tasks: readonly TaskStatus[], state: string): number {
  return tasks.reduce((sum, task) => sum + (task.table_counts?.[state] ?? 0), 0)
}

export function hasStalledTables(tasks: readonly TaskStatus[]): boolean {
  return countTables(tasks, 'SET_ASIDE') + countTables(tasks, 'WAITING') > 0
}

/** As in Kafka, the REST API reports a connector as running whatever its tasks and tables do. */
export function stateOf({ connector, tasks }: ConnectorStatus): string {
  const states = new Set(tasks.map(taskStateOf))
  if (states.has('FAILED')) return 'FAILED'
  if (connector.state !== 'RUNNING') return connector.state
  if (states.has('RETRYING')) return states.size === 1 ? 'RETRYING' : 'DEGRADED'
  if (states.has('RESTARTING')) return states.size === 1 ? 'RESTARTING' : 'DEGRADED'
  return hasStalledTables(tasks) ? 'DEGRADED' : 'RUNNING'
}

export const connectorView: View<ConnectorStatus> = {
  kind: 'ConnectorList',
  name: ({ name }) => name,
  fields: [
    { name: 'name', type: 'string', value: ({ name }) => name },
    { name: 'type', type: 'string', value: ({ type }) => type },
    { name: 'state', type: 'string', value: stateOf },
    { name: 'tasks', type: 'int32', value: ({ tasks }) => tasks.length },
    { name: 'running', type: 'int32', value: count('RUNNING') },
    { name: 'retrying', type: 'int32', value: count('RETRYING') },
    { name: 'failed', type: 'int32', value: count('FAILED') },
    {
      name: 'restarting',
      type: 'int32',
      in: 'json',
      value: ({ tasks }) => tasks.filter(({ state }) => state === 'RESTARTING').length,
    },
    { name: 'reason', type: 'string', in: 'json', value: (row) => retryingOf(row)?.reason },
    { name: 'since', type: 'string', in: 'json', value: (row) => retryingOf(row)?.since },
  ],
}

export function fetchStatus(
  name: string,
  options: ConnectCommandOptions,
): Promise<ConnectorStatus> {
  return callWorker(options, `describe connector ${name}`, { path: connectorPath(name, '/status') })
}

/** The result of a change that was applied. */
export async function resultOf(
  name: string,
  verb: string,
  options: ConnectCommandOptions,
): Promise<Result<ConnectorStatus>> {
  const rows = [await fetchStatus(name, options)]
  return { rows, text: () => successLine(`${verb} connector ${name}`) }
}
