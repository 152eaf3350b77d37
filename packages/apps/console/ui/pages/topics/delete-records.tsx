import { useState } from 'preact/hooks'
import type { RecordDeletion } from '../../../src/api-types.ts'
import { Button, Field, Options } from '../../components/controls.tsx'
import { Dialog, type Fields, Form } from '../../components/dialog.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path, request } from '../../lib/api.ts'
import { formatCount, plural } from '../../lib/format.ts'
import { mutate } from '../../lib/query.ts'

type Row = RecordDeletion['partitions'][number]

const ranges = { time: 'Before a time', offset: 'Before an offset', latest: 'All records' }
/** An upper bound if the start offset is unknown. */
const recordsIn = ({ start = '0', before }: Row) => Number(BigInt(before) - BigInt(start))
const columns: Column<Row>[] = [
  { title: 'Partition', cell: ({ partition }) => partition },
  { title: 'Start offset', variant: 'number', cell: ({ start }) => formatCount(start) },
  { title: 'New start offset', variant: 'number', cell: ({ before }) => formatCount(before) },
  {
    title: 'Records',
    variant: 'number',
    cell: (row) => formatCount(row.start === undefined ? undefined : recordsIn(row)),
  },
]

export function DeleteRecords({ topic, count }: { topic: string; count: number }) {
  const [step, setStep] = useState<'closed' | 'choosing' | RecordDeletion>('closed')
  const close = () => setStep('closed')
  const preview = async (body: object) => {
    const url = path`/topics/${topic}/deletion-plan`
    const plan = await request<RecordDeletion>('POST', url, { body })
    const partitions = plan.partitions.filter((row) => recordsIn(row) > 0)
    if (partitions.length === 0) throw new Error('There are no such records')
    setStep({ ...plan, partitions })
  }
  return (
    <>
      <Button label="Delete records" variant="small danger" onClick={() => setStep('choosing')} />
      {step !== 'closed' && (
        <Dialog title={`Delete records of ${topic}`} variant="wide" onClose={close}>
          {step === 'choosing' ? (
            <Choice count={count} onPreview={preview} />
          ) : (
            <Confirmation topic={topic} plan={step} onDone={close} />
          )}
        </Dialog>
      )}
    </>
  )
}

function Choice({
  count,
  onPreview,
}: {
  count: number
  onPreview: (body: object) => Promise<void>
}) {
  const [range, setRange] = useState('time')
  const preview = (field: Fields) => {
    const time = { timestampMs: Date.parse(field('time')) }
    const before = { time, offset: { offset: field('offset') } }[range] ?? range
    const partition = field('partition') === '' ? undefined : Number(field('partition'))
    return onPreview({ before, partition, force: field('force') !== '' })
  }
  return (
    <Form submitLabel="Preview" onSubmit={preview}>
      <div class="pair">
        <Field label="Partition">
          <select name="partition">
            <option value="">All partitions</option>
            <Options of={Array.from({ length: count }, (_, id) => String(id))} />
          </select>
        </Field>
        <Field label="Records to delete">
          <select value={range} onChange={({ currentTarget }) => setRange(currentTarget.value)}>
            <Options of={ranges} />
          </select>
        </Field>
      </div>
      {range === 'time' && (
        <Field
          label="Local time"
          hint="Each partition is kept from its first record at or after this time"
        >
          <input name="time" type="datetime-local" step="1" required />
        </Field>
      )}
      {range === 'offset' && (
        <Field label="Offset" hint="The first offset to keep">
          <input name="offset" inputMode="numeric" pattern="\d+" required />
        </Field>
      )}
      <label class="checkbox">
        <input type="checkbox" name="force" /> Delete even the jobs that a queue has not finished
      </label>
    </Form>
  )
}

function Confirmation(props: { topic: string; plan: RecordDeletion; onDone: () => void }) {
  const { topic, plan, onDone } = props
  const total = plan.partitions.reduce((sum, row) => sum + recordsIn(row), 0)
  const bound = plan.partitions.some(({ start }) => start === undefined) ? 'up to ' : ''
  const apply = async (field: Fields) => {
    if (field('name') !== topic) throw new Error(`Type "${topic}" to confirm`)
    await mutate('POST', path`/topics/${topic}/delete-records`, plan)
    onDone()
  }
  return (
    <Form submitLabel={`Delete ${bound}${plural(total, 'record')}`} isDestructive onSubmit={apply}>
      <p class="muted">
        Nothing has changed yet. Deleting cannot be undone, and includes records that have not been
        consumed. Transaction markers and compacted offsets count as records.
      </p>
      <div class="card">
        <Table
          label="Preview"
          prefix="plan-"
          columns={columns}
          rows={plan.partitions}
          rowKey={({ partition }) => partition}
        />
      </div>
      <Field label="Type the name of the topic">
        <input name="name" autocomplete="off" required />
      </Field>
    </Form>
  )
}
