import { useState } from 'preact/hooks'
import type { FailedJob, FailedJobs as Listing, Redrive } from '../../../src/api-types.ts'
import { Button, Field, Options } from '../../components/controls.tsx'
import { FormButton } from '../../components/dialog.tsx'
import { Card } from '../../components/layout.tsx'
import { Loaded, Notice } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatCount, formatTimestamp, plural } from '../../lib/format.ts'
import { mutate, type Query } from '../../lib/query.ts'
import { setParams, useParam } from '../../lib/router.ts'
import { RecordDrawer } from '../messages/record-drawer.tsx'
import { Preview } from '../messages/record-table.tsx'

const formats = { keyFormat: 'auto', valueFormat: 'auto' }
const open = ({ letter }: FailedJob) => setParams({ record: letter })

const columns: Column<FailedJob>[] = [
  { title: 'Failed', variant: 'mono', cell: ({ failedAtMs }) => formatTimestamp(failedAtMs) },
  {
    title: 'Job',
    cell: (job) => (
      <Button label={job.source ?? 'Unknown'} variant="link" onClick={() => open(job)} />
    ),
  },
  { title: 'Attempts', variant: 'number', cell: ({ attempts }) => formatCount(attempts) },
  { title: 'Error', variant: 'wrap', cell: ({ error }) => error.split('\n', 1)[0] },
  { title: 'Key', variant: 'mono narrow', cell: ({ key }) => <Preview payload={key} /> },
  {
    title: 'Value',
    variant: 'mono fill',
    cell: ({ key, value }) =>
      (key ?? value) ? <Preview payload={value} /> : <span class="muted">No copy</span>,
  },
]

export function FailedJobs({ group, query }: { group: string; query: Query<Listing> }) {
  const [outcome, setOutcome] = useState<Redrive>()
  const letter = useParam('record')
  return (
    <>
      {outcome && <Outcome {...outcome} />}
      <Loaded query={query}>
        {({ topic, jobs, isComplete }) => (
          <>
            {!isComplete && (
              <Notice tone="info">
                These are the oldest. The topic <a href={path`#/topics/${topic}`}>{topic}</a> has
                all.
              </Notice>
            )}
            <Card
              title="Failed jobs"
              actions={<RedriveButton group={group} jobs={jobs} onDone={setOutcome} />}
            >
              <Table
                label="Failed jobs"
                columns={columns}
                rows={jobs}
                rowKey={(job) => job.letter}
                onRowClick={open}
                empty="No failed jobs wait for a redrive"
              />
            </Card>
            {letter && <RecordDrawer topic={topic} id={letter} search={formats} />}
          </>
        )}
      </Loaded>
    </>
  )
}

function RedriveButton(props: {
  group: string
  jobs: readonly FailedJob[]
  onDone: (outcome: Redrive) => void
}) {
  const { group, jobs, onDone } = props
  const names = [...new Set(jobs.flatMap(({ source }) => source ?? []))]
  return (
    <FormButton
      button={{ label: 'Redrive', icon: 'restart', isDisabled: jobs.length === 0 }}
      title={`Redrive the failed jobs of ${group}`}
      submitLabel="Send them again"
      isDestructive
      onSubmit={async (field) => {
        const job = field('job') === 'all' ? undefined : field('job')
        const body = { skipsMissing: field('skip') !== '', job }
        onDone(await mutate<Redrive>('POST', path`/queues/${group}/redrive`, body))
      }}
    >
      <p>
        The jobs are appended to their source partitions, so every other group and consumer of those
        topics receives them again too.
      </p>
      <Field label="Jobs to send">
        {/* If a refresh removes the chosen job, the choice must not fall back to all. */}
        <select name="job" required>
          <Options of={{ '': 'Choose…', all: 'All failed jobs' }} />
          <Options of={names} />
        </select>
      </Field>
      <label class="checkbox">
        <input type="checkbox" name="skip" />
        Skip for good the jobs whose record or topic is gone
      </label>
    </FormButton>
  )
}

function Outcome({ sent, skipped, isComplete, problem }: Redrive) {
  return (
    <Notice tone={problem ? 'bad' : isComplete ? 'good' : 'warn'}>
      {plural(sent, 'job')} redriven{skipped > 0 && `, ${formatCount(skipped)} skipped`}.{' '}
      {problem ?? (!isComplete && 'More may remain: redrive again to continue.')}
    </Notice>
  )
}
