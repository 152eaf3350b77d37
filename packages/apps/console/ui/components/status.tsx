import type { ComponentChildren } from 'preact'
import type { ApiError } from '../lib/api.ts'
import { formatName } from '../lib/format.ts'
import type { Query } from '../lib/query.ts'
import { Icon, type IconName } from './icon.tsx'

export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'neutral'

const tones: Readonly<Record<string, Tone>> = Object.fromEntries(
  Object.entries({
    good: 'active alive healthy stable running following mirroring allow recovered live',
    warn: 'degraded demoted under-replicated paused waiting starting stopping restarting retrying unassigned preparingrebalance completingrebalance reconciling assigning recovering',
    bad: 'critical offline fenced unreachable down failed set_aside error deny',
  }).flatMap(([tone, states]) => states.split(' ').map((state) => [state, tone as Tone])),
)

export function toneOf(state: string): Tone {
  return tones[state.toLowerCase()] ?? 'neutral'
}

export function Badge({
  tone = 'neutral',
  children,
}: {
  tone?: Tone
  children: ComponentChildren
}) {
  return <span class={`badge ${tone}`}>{children}</span>
}

export function State({ value }: { value: string }) {
  return <span class={`badge state ${toneOf(value)}`}>{formatName(value)}</span>
}

const icons: Partial<Record<Tone, IconName>> = { good: 'check', neutral: 'info' }

export function Notice({ tone = 'bad', children }: { tone?: Tone; children: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon name={icons[tone] ?? 'warning'} />
      <div>{children}</div>
    </div>
  )
}

/** Forbidden, and a feature or service that is missing: neither is a fault of the cluster. */
const unknownStatuses = [403, 424]

/** Explains why a page could not load something. */
export function LoadError({ error, tone = 'bad' }: { error: ApiError; tone?: Tone }) {
  return (
    <Notice tone={unknownStatuses.includes(error.status) ? 'neutral' : tone}>
      {error.message}
    </Notice>
  )
}

/** Shows the last data of a query, below its error if the latest request has failed. */
export function Loaded<T>({
  query,
  children,
}: {
  query: Query<T>
  children: (data: T) => ComponentChildren
}) {
  const { data, error } = query
  return (
    <>
      {error && <LoadError error={error} tone={data === undefined ? 'bad' : 'warn'} />}
      {data !== undefined && children(data)}
      {data === undefined && !error && <div class="loading" role="status" aria-label="Loading" />}
    </>
  )
}

export function Meter({ fraction, label }: { fraction: number; label: ComponentChildren }) {
  return (
    <span class="meter">
      {label}
      <span aria-hidden="true">
        <span style={{ width: `${Math.min(1, fraction || 0) * 100}%` }} />
      </span>
    </span>
  )
}
