import { useState } from 'preact/hooks'
import { overallState, taskState } from '../../../src/connector-status.ts'
import { Code } from '../../components/code.tsx'
import { Button } from '../../components/controls.tsx'
import { Dialog, FormButton } from '../../components/dialog.tsx'
import { Notice, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { mutate } from '../../lib/query.ts'
import { setParams } from '../../lib/router.ts'
import { FlowLink } from '../flow/flow-link.tsx'
import { EditConnector } from './connector-editor.tsx'
import type { Connector, Task } from './connector-state.ts'
import { ConnectorTables } from './connector-tables.tsx'

const taskColumns: Column<Task>[] = [
  { title: 'Task', cell: ({ id }) => id },
  { title: 'State', cell: (task) => <State value={taskState(task)} /> },
  { title: 'Worker', variant: 'mono', cell: (task) => task.worker_id ?? '–' },
]

export function ConnectorDrawer({ connector }: { connector: Connector }) {
  const { info, status } = connector
  const [failure, setFailure] = useState('')
  const url = path`/connect/connectors/${status.name}`
  const act = (method: string, action: string) => () => {
    setFailure('')
    mutate(method, `${url}/${action}`).catch(({ message }: Error) => setFailure(message))
  }
  const close = () => setParams({ connector: '' })
  const isPaused = ['PAUSED', 'STOPPED'].includes(status.connector.state)
  const retrying = status.tasks.find((task) => task.retrying)?.retrying
  const others = status.tasks.filter((task) => !task.retrying)
  const trace = [status.connector, ...others].find((part) => part.trace)?.trace
  return (
    <Dialog title={status.name} variant="drawer" onClose={close}>
      <div class="form">
        <div class="cluster">
          <State value={overallState(status)} />
          <span class="spacer" />
          <FlowLink kind="connector" name={status.name} />
          <Button
            label={isPaused ? 'Resume' : 'Pause'}
            icon={isPaused ? 'play' : 'pause'}
            onClick={act('PUT', isPaused ? 'resume' : 'pause')}
          />
          <Button
            label="Restart"
            icon="restart"
            onClick={act('POST', 'restart?includeTasks=true')}
          />
          <EditConnector connector={connector} />
          <FormButton
            button={{ label: 'Delete', variant: 'danger' }}
            title={`Delete ${status.name}`}
            submitLabel="Delete connector"
            isDestructive
            onSubmit={() => mutate('DELETE', url).then(close)}
          >
            <p>This stops the connector and deletes its config. Its topics remain.</p>
          </FormButton>
        </div>
        {failure && <Notice>{failure}</Notice>}
        {trace && <Notice>{trace.split('\n')[0]}</Notice>}
        {retrying && (
          <Notice tone="warn">{`Retrying since ${retrying.since}: ${retrying.reason}`}</Notice>
        )}
        <h3>Tasks</h3>
        <div class="card">
          <Table
            label="Tasks"
            prefix="task-"
            columns={taskColumns}
            rows={status.tasks}
            rowKey={({ id }) => id}
            empty="No tasks"
          />
        </div>
        <ConnectorTables tasks={status.tasks} />
        <h3>Config</h3>
        <Code text={JSON.stringify(info.config)} language="json" />
      </div>
    </Dialog>
  )
}
