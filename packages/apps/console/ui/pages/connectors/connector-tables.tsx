import { Notice, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import type { Task, TaskTable } from './connector-state.ts'

type Row = TaskTable & { readonly task: number }

const columns: Column<Row>[] = [
  { title: 'Table', variant: 'mono', cell: ({ table }) => table },
  { title: 'Task', cell: ({ task }) => task },
  { title: 'State', cell: ({ state }) => <State value={state} /> },
  { title: 'Lag', cell: ({ lag }) => lag ?? '' },
]

function problemOf({ table, reason, key, column, remedy = '' }: Row): string {
  const subject = [table, key && `row ${key}`, column && `column ${column}`].filter(Boolean)
  return `${subject.join(', ')}: ${reason}. ${remedy}`
}

export function ConnectorTables({ tasks }: { tasks: readonly Task[] }) {
  const rows = tasks.flatMap(({ id, tables = [] }) => tables.map((it) => ({ ...it, task: id })))
  if (rows.length === 0) return null
  const problems = new Set(rows.filter(({ reason }) => reason !== undefined).map(problemOf))
  for (const { warning } of tasks) if (warning) problems.add(warning)
  return (
    <>
      <h3>Tables</h3>
      {[...problems].map((problem) => (
        <Notice key={problem}>{problem}</Notice>
      ))}
      <div class="card">
        <Table
          label="Tables"
          prefix="table-"
          columns={columns}
          rows={rows}
          rowKey={({ task, table }) => `${task} ${table}`}
          empty="No tables"
        />
      </div>
    </>
  )
}
