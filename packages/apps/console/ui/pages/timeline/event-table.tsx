import type { TimelineEvent } from '../../../src/api-types.ts'
import { Badge, type Tone } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { formatName, formatTimestamp, matches } from '../../lib/format.ts'

const tones: Readonly<Record<string, Tone>> = {
  brokerFenced: 'bad',
  directoriesFailed: 'bad',
  uncleanElection: 'bad',
  brokerDemoted: 'warn',
  eventsMissing: 'warn',
  isrShrunk: 'warn',
  brokerReinstated: 'good',
  brokerUnfenced: 'good',
  isrExpanded: 'good',
  leaderElected: 'info',
  quorumLeaderElected: 'info',
}

function eventTone({ type, isPlanned }: TimelineEvent): Tone {
  const isRoutine = isPlanned && (type === 'brokerFenced' || type === 'isrShrunk')
  return isRoutine ? 'neutral' : (tones[type] ?? 'neutral')
}

const columns: Column<TimelineEvent>[] = [
  { title: 'Time', variant: 'mono', cell: ({ atMs }) => formatTimestamp(atMs) },
  {
    title: 'Event',
    cell: (event) => (
      <Badge tone={eventTone(event)}>{formatName(event.type).replace(/isr/i, 'ISR')}</Badge>
    ),
  },
  { title: 'Subject', cell: ({ subject }) => subject },
  {
    title: 'Details',
    variant: 'fill',
    cell: ({ type, text }) => !matches(formatName(type), text) && text,
  },
  { title: 'Cause', cell: ({ cause }) => <span class="muted">{cause}</span> },
]

export function EventTable({ events }: { events: readonly TimelineEvent[] }) {
  return (
    <Table
      label="Events"
      columns={columns}
      rows={events}
      rowKey={(event) => events.indexOf(event)}
      empty="No events in the last 24 hours"
    />
  )
}
