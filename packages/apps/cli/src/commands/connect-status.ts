import { escapeIndented, escapeLine, exitCodes, printRows, table, type View } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import type { ListedTable } from '@naru/connect'
import {
  countTables,
  describeRetrying,
  fetchStatus,
  hasStalledTables,
  stateOf,
  type TaskStatus,
  taskStateOf,
} from '../connect/connector-view.ts'
import { connectCommand } from '../connect/worker-connection.ts'

const view: View<TaskStatus> = {
  kind: 'ConnectorTaskList',
  name: ({ id }) => String(id),
  fields: [
    { name: 'task', type: 'int32', value: ({ id }) => id },
    { name: 'state', type: 'string', value: taskStateOf },
    { name: 'worker', type: 'string', value: ({ worker_id }) => worker_id },
    { name: 'trace', type: 'string', in: 'json', value: ({ trace }) => trace },
    { name: 'reason', type: 'string', in: 'json', value: ({ retrying }) => retrying?.reason },
    { name: 'since', type: 'string', in: 'json', value: ({ retrying }) => retrying?.since },
    { name: 'warning', type: 'string', in: 'json', value: ({ warning }) => warning },
    { name: 'tables', type: 'object[]', in: 'json', value: ({ tables = [] }) => tables },
  ],
}

const wordsOf = (state: string) => state.toLowerCase().replace('_', ' ')

function describeTable(listed: ListedTable): string {
  const details = (['reason', 'key', 'column', 'remedy'] as const).flatMap((name) =>
    listed[name] === undefined ? [] : `  ${name}: ${escapeLine(listed[name])}\n`,
  )
  const lag = listed.lag ? `, lag ${listed.lag}` : ''
  return `${escapeLine(`${listed.table}: ${wordsOf(listed.state)}${lag}`)}\n${details.join('')}`
}

/** Counts the tables, and describes those that lag, or are not following. */
function describeTables(tasks: readonly TaskStatus[]): string {
  const tables = tasks.flatMap((task) => task.tables ?? [])
  if (tables.length === 0) return ''
  const counts = ['FOLLOWING', 'LOADING', 'WAITING', 'SET_ASIDE'].map(
    (state) => `${countTables(tasks, state)} ${wordsOf(state)}`,
  )
  const notable = tables.filter(({ state, lag }) => state !== 'FOLLOWING' || lag)
  const texts = new Set(notable.map(describeTable))
  return `\nTables: ${counts.join(', ')}\n${[...texts].join('')}`
}

export const command = connectCommand('status', view)
  .description(
    'show tasks and tables; exits with 10 if one has failed, retries, waits or is set aside',
  )
  .argument('<name>')
  .addHelpText('after', examples('naru connect status orders'))

command.action(async (name, options) => {
  const { format } = options
  const status = await fetchStatus(name, options)
  const { type, tasks } = status
  const traces = tasks.flatMap(({ id, trace, retrying }) => {
    if (retrying === undefined)
      return trace === undefined ? [] : `\nTask ${id}: ${escapeIndented(trace)}\n`
    // The first line of the trace is the reason again.
    const details = trace?.split('\n').slice(1) ?? []
    return `\nTask ${id}: ${escapeIndented([describeRetrying(retrying), ...details].join('\n'))}\n`
  })
  const warnings = tasks.flatMap(({ warning }) =>
    warning ? `\nWarning: ${escapeLine(warning)}\n` : [],
  )
  const text = () =>
    `${escapeLine(name)} (${type}): ${stateOf(status)}\n\n${table(view, tasks, format)}${[...traces, ...warnings].join('')}${describeTables(tasks)}`
  const healthy =
    tasks.every(({ state, retrying }) => state !== 'FAILED' && !retrying) &&
    !hasStalledTables(tasks)
  await printRows(view, tasks, { format, text, document: { healthy } })
  if (!healthy) process.exitCode = exitCodes.unhealthy
})
