import type { ClusterTrends, HealthSpan } from '../../../src/trend-types.ts'
import { Card } from '../../components/layout.tsx'
import { Badge, type Tone } from '../../components/status.tsx'
import { formatDuration, formatStep, plural } from '../../lib/format.ts'

const states: Readonly<Record<HealthSpan['health'], { label: string; tone: Tone }>> = {
  healthy: { label: 'Healthy', tone: 'good' },
  starting: { label: 'Starting', tone: 'info' },
  unknown: { label: 'Unknown', tone: 'neutral' },
  degraded: { label: 'Degraded', tone: 'warn' },
  unresponsive: { label: 'No response', tone: 'bad' },
  critical: { label: 'Critical', tone: 'bad' },
}
const maxListed = 3

export function HealthTrend({ trends }: { trends: ClusterTrends }) {
  const { health: spans, fromMs, toMs, stepMs } = trends
  if (spans === undefined)
    return <p class="muted">The trend of the cluster's health needs DESCRIBE on the cluster.</p>
  const percent = (ms: number) => `${(ms / (toMs - fromMs)) * 100}%`
  const timeOf = (span: HealthSpan) =>
    `${formatStep(span.fromMs, stepMs)} – ${formatStep(span.toMs, stepMs)}`
  const incidents = spans.filter(({ health }) => ['warn', 'bad'].includes(states[health].tone))
  // A rolling restart must not push an earlier outage off the list.
  const isOutage = ({ health }: HealthSpan) => Number(states[health].tone === 'bad')
  const listed = [...incidents]
    .sort((a, b) => isOutage(a) - isOutage(b))
    .slice(-maxListed)
    .sort((a, b) => b.fromMs - a.fromMs)
  const hint = `Worst state per ${formatDuration(stepMs)}. Hatched: not recorded`
  return (
    <Card title="Health" actions={<small class="muted">{hint}</small>}>
      <div class="health-trend">
        <div role="img" aria-label={`Health: ${plural(incidents.length, 'period')} with faults`}>
          {spans.map((span) => (
            <i
              key={span.fromMs}
              class={states[span.health].tone}
              style={{
                left: percent(span.fromMs - fromMs),
                width: percent(span.toMs - span.fromMs),
              }}
              title={`${timeOf(span)}: ${states[span.health].label}. ${span.summary}`}
            />
          ))}
        </div>
        <p>
          <span>{`${formatDuration(toMs - fromMs)} ago`}</span>
          <span>Now</span>
        </p>
        {incidents.length > 0 && (
          <ul>
            {listed.map((span) => (
              <li key={span.fromMs}>
                <time>{timeOf(span)}</time>
                <Badge tone={states[span.health].tone}>{states[span.health].label}</Badge>
                <span>{span.summary}</span>
              </li>
            ))}
          </ul>
        )}
        {incidents.length > maxListed && (
          <small class="muted">
            {plural(incidents.length - maxListed, 'other period')}: point at the bar for details.
          </small>
        )}
      </div>
    </Card>
  )
}
