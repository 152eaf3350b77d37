import type { Config, Group, FailedJobs as Listing, QueueCounts } from '../../../src/api-types.ts'
import { ConfigTable } from '../../components/config-table.tsx'
import { FormButton } from '../../components/dialog.tsx'
import { Page, Stats, Tabs } from '../../components/layout.tsx'
import { measureColumn, Quantity, Share } from '../../components/quantity.tsx'
import { Loaded, Notice } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatAge, formatCount, plural } from '../../lib/format.ts'
import { mutate, useQuery } from '../../lib/query.ts'
import { FlowLink } from '../flow/flow-link.tsx'
import { Members } from '../groups/group.tsx'
import { GroupState } from '../groups/groups.tsx'
import { LagChart } from '../groups/lag-chart.tsx'
import { ResetOffsets } from '../groups/reset-offsets.tsx'
import { FailedJobs } from './failed-jobs.tsx'

export function Queue({ name }: { name: string }) {
  const query = useQuery<Group>(path`/groups/${name}`, 1500)
  const actions = query.data?.protocol === 'share' && (
    <>
      <FlowLink kind="group" name={name} />
      <PauseButton queue={query.data} />
      <ResetOffsets group={query.data} />
    </>
  )
  return (
    <Page title={name} parent={['Queues', '#/queues']} actions={actions}>
      <Loaded query={query}>
        {(group) =>
          group.protocol === 'share' ? (
            <Details queue={group} />
          ) : (
            <Notice tone="warn">
              This is a <a href={path`#/groups/${name}`}>consumer group</a>, not a queue.
            </Notice>
          )
        }
      </Loaded>
    </Page>
  )
}

function Details({ queue }: { queue: Group }) {
  const configsUrl = path`/queues/${queue.groupId}/configs`
  const deadLetters = deadLettersOf(useQuery<Config[]>(configsUrl, 10_000).data)
  const failedUrl = deadLetters.topic ? path`/queues/${queue.groupId}/failed` : undefined
  const failed = useQuery<Listing>(failedUrl, 10_000)
  const counted = useQuery<QueueCounts>(path`/queues/${queue.groupId}/counts`, 5000)
  const counts = counted.error ? undefined : counted.data
  const deleted = counted.data?.deleted ?? 0
  const failedCount = failed.data && {
    value: failed.data.jobs.length,
    isExact: failed.data.isComplete,
  }
  return (
    <>
      {queue.delivery?.isPaused && (
        <Notice tone="warn">This queue is paused: its workers receive no jobs.</Notice>
      )}
      {deleted > 0 && (
        <Notice tone="bad">
          {plural(deleted, 'job')} deleted unfinished, by retention, compaction or a deletion of
          records. A seek resets this count.
        </Notice>
      )}
      <Stats
        items={{
          State: (
            <span>
              <GroupState {...queue} />
            </span>
          ),
          Depth: <Depth counts={counts} />,
          Delayed: <Quantity of={counts?.delayed ?? null} />,
          Age: <Quantity of={queue.lagMs} format={formatAge} />,
          Members: formatCount(queue.members.length),
          ...(failedUrl && {
            Failed: (
              <a href={path`#/queues/${queue.groupId}?tab=failed`}>
                <Quantity of={failedCount ?? null} />
              </a>
            ),
          }),
          'Dead letters': <DeadLetterTopic {...deadLetters} />,
        }}
      />
      {queue.topics.length > 0 && <LagChart groupId={queue.groupId} label="Unfinished" />}
      <Tabs
        tabs={{
          Partitions: <Partitions queue={queue} />,
          ...(failedUrl && { Failed: <FailedJobs group={queue.groupId} query={failed} /> }),
          Members: <Members group={queue} />,
          Configuration: <ConfigTable url={configsUrl} />,
        }}
      />
    </>
  )
}

function Depth({ counts }: { counts: QueueCounts | undefined }) {
  if (counts?.depth === undefined) return <Quantity of={null} />
  const text = formatCount(counts.depth)
  if (counts.delayed?.isExact) return <span title="Jobs that are due or running">{text}</span>
  return <span title="May include delayed jobs that were not examined">≤ {text}</span>
}

function PauseButton({ queue: { groupId, delivery } }: { queue: Group }) {
  if (delivery === undefined) return null
  const [label, action, icon] = delivery.isPaused
    ? (['Resume', 'resume', 'play'] as const)
    : (['Pause', 'pause', 'pause'] as const)
  return (
    <FormButton
      button={{ label, icon }}
      title={`${label} ${groupId}`}
      submitLabel={`${label} deliveries`}
      isDestructive={!delivery.isPaused}
      onSubmit={() => mutate('POST', path`/queues/${groupId}/${action}`)}
    >
      <p>
        While a queue is paused, jobs can still be added, and workers finish those that they have
        received.
      </p>
    </FormButton>
  )
}

/** `topic` is empty if the group has none, and undefined until its configs are known. */
function deadLettersOf(configs: readonly Config[] | undefined) {
  const configOf = (key: string) => configs?.find(({ name }) => name === key)
  const topic = configOf('errors.deadletterqueue.topic.name')
  const isQueue = configOf('naru.share.defaults')?.value === 'queue'
  return {
    topic: configs && (topic?.value ?? ''),
    awaitsTopic: isQueue && topic?.source !== 'group',
  }
}

function DeadLetterTopic({ topic, awaitsTopic }: ReturnType<typeof deadLettersOf>) {
  if (topic === undefined) return <Quantity of={null} />
  if (topic !== '') return <a href={path`#/topics/${topic}`}>{topic}</a>
  return <>{awaitsTopic ? 'Waiting for a topic' : 'Not kept'}</>
}

function Partitions({ queue: { offsets, members } }: { queue: Group }) {
  type Partition = Group['offsets'][number]
  const idOf = ({ topic, partition }: Partition) => `${topic}:${partition}`
  const readers = Map.groupBy(
    members.flatMap(({ assigned }) => assigned),
    (id) => id,
  )
  const lags = offsets.map(({ lag }) => lag)
  const columns: Column<Partition>[] = [
    { title: 'Topic', cell: ({ topic }) => <a href={path`#/topics/${topic}`}>{topic}</a> },
    { title: 'Partition', variant: 'number', cell: ({ partition }) => partition },
    { title: 'Members', variant: 'number', cell: (row) => readers.get(idOf(row))?.length ?? 0 },
    { title: 'Start offset', variant: 'number', cell: ({ committed }) => formatCount(committed) },
    { title: 'End offset', variant: 'number', cell: ({ end }) => formatCount(end) },
    measureColumn('Age', ({ lagMs }) => lagMs, formatAge),
    {
      ...measureColumn('Unfinished', ({ lag }: Partition) => lag),
      cell: ({ lag }) => <Share of={lag} among={lags} />,
    },
  ]
  return (
    <div class="card">
      <Table
        label="Partitions"
        columns={columns}
        rows={offsets}
        rowKey={idOf}
        empty="No start offsets"
      />
    </div>
  )
}
