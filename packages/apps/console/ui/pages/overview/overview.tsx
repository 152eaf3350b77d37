import { useContext } from 'preact/hooks'
import { type Cluster, type HistoryPoint, isRunning } from '../../../src/api-types.ts'
import { Chart } from '../../components/chart.tsx'
import { Card, Page, Stats } from '../../components/layout.tsx'
import { Quantity } from '../../components/quantity.tsx'
import { Loaded, Notice, toneOf } from '../../components/status.tsx'
import { ClusterContext } from '../../lib/contexts.ts'
import { formatBytes, formatCompact, formatCount, formatName, perSecond } from '../../lib/format.ts'
import { useQuery } from '../../lib/query.ts'
import { BrokerTable } from '../brokers/broker-table.tsx'
import { ControllerTable } from '../brokers/controller-table.tsx'

export function Overview() {
  const query = useContext(ClusterContext)
  const points = useQuery<HistoryPoint[]>('/cluster/history', 1500).data ?? []
  return (
    <Page title="Overview" description={query.data && `Cluster ${query.data.clusterId}`}>
      <Loaded query={query}>
        {(cluster) => (
          <>
            <Health cluster={cluster} />
            <Stats
              items={{
                'Brokers alive': <BrokersAlive cluster={cluster} />,
                Topics: formatCount(cluster.topics),
                Partitions: formatCount(cluster.partitions),
                'Under-replicated': (
                  <span class={cluster.underReplicated > 0 ? 'tinted warn' : ''}>
                    {formatCount(cluster.underReplicated)}
                  </span>
                ),
                'Records in': (
                  <Quantity of={cluster.rate.records} format={perSecond(formatCompact)} />
                ),
                'Size on leaders': <Quantity of={cluster.sizeBytes} format={formatBytes} />,
              }}
            />
            <div class="columns">
              <Card title="Records written per second">
                <Chart
                  label="Records per second, by leader"
                  points={points}
                  format={formatCompact}
                  series={Object.fromEntries(
                    cluster.brokers.map(({ nodeId }) => [
                      `Broker ${nodeId}`,
                      ({ byBroker }: HistoryPoint) => byBroker[nodeId] ?? null,
                    ]),
                  )}
                />
              </Card>
              <Card title="Bytes written per second">
                <Chart
                  label="Bytes per second"
                  points={points}
                  format={formatBytes}
                  series={{ 'All topics': ({ bytes }) => bytes }}
                />
              </Card>
            </div>
            <Card title="Brokers" actions={<a href="#/timeline">Failover timeline</a>}>
              <BrokerTable brokers={cluster.brokers} />
            </Card>
            {cluster.controllers.length > 0 && (
              <Card title="Controllers">
                <ControllerTable controllers={cluster.controllers} />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function BrokersAlive({ cluster: { brokers } }: { cluster: Cluster }) {
  const alive = brokers.filter(isRunning).length
  return (
    <span
      class={alive < brokers.length ? 'tinted bad' : ''}
    >{`${alive} of ${brokers.length}`}</span>
  )
}

function Health({ cluster: { isStale, health, summary } }: { cluster: Cluster }) {
  if (isStale) {
    return (
      <Notice>
        <strong>No response.</strong> The cluster may have lost its quorum. Last known state:{' '}
        {summary}
      </Notice>
    )
  }
  return (
    <Notice tone={toneOf(health)}>
      <strong>{formatName(health)}.</strong> {summary}
    </Notice>
  )
}
