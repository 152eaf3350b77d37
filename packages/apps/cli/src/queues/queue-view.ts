import { formatRate } from '@naru/base'
import type { Format } from '@naru/cli-kit'
import { type Field, formatAge, table, type View } from '@naru/cli-kit'
import type { QueueDepth, QueueView } from '@naru/client'
import { formatFailed, type QueueStatus } from './queue-status.ts'

/** The totals of a queue. A total is unknown if one of its terms is, or if it has none. */
export function backlogOf({ partitions }: Pick<QueueView, 'partitions'>) {
  const depths = partitions.flatMap(({ depth }) => depth ?? [])
  const ages = partitions.flatMap(({ ageMs }) => ageMs ?? [])
  const isComplete = (terms: readonly unknown[]) =>
    terms.length > 0 && terms.length === partitions.length
  return {
    depth: isComplete(depths) ? depths.reduce((sum, depth) => sum + depth) : undefined,
    delayed: partitions.reduce((sum, { delayed }) => sum + delayed, 0n),
    isDelayedExact: isComplete(partitions.filter(({ isDelayedExact }) => isDelayedExact)),
    ageMs: isComplete(ages) ? ages.reduce((a, b) => Math.max(a, b)) : undefined,
  }
}

export const depthFields: readonly Field<QueueDepth>[] = [
  { name: 'depth', type: 'int64', value: ({ depth }) => depth },
  { name: 'delayed', type: 'int64', value: ({ delayed }) => delayed },
  {
    name: 'delayedExact',
    type: 'boolean, false if the depth may include more delayed jobs',
    value: ({ isDelayedExact }) => isDelayedExact,
  },
]

export function formatDelayed({ delayed, isDelayedExact }: QueueDepth): string {
  return isDelayedExact ? `${delayed}` : `${delayed}+`
}

export const ageField: Field<{ readonly ageMs: number | undefined }> = {
  name: 'ageMs',
  type: 'number',
  value: ({ ageMs }) => ageMs,
}

export const statusFields: readonly Field<QueueStatus>[] = [
  { name: 'paused', type: 'boolean', value: ({ isPaused }) => isPaused },
  { name: 'maxPerS', type: 'double, null for no limit', value: ({ maxPerS }) => maxPerS },
  {
    name: 'failed',
    type: 'int32, null if unknown or too many to count',
    value: ({ failed }) => (failed?.isExact ? failed.count : undefined),
  },
]

type Readable = Partial<QueueStatus> &
  QueueDepth & {
    readonly ageMs: number | undefined
    readonly state?: string
  }

/** What a table shows instead of the fields with these names. */
const readableFields: Readonly<Record<string, readonly Field<Readable>[]>> = {
  state: [{ name: 'state', type: 'string', value: (row) => (row.isPaused ? 'Paused' : row.state) }],
  ageMs: [
    {
      name: 'oldest',
      type: 'string',
      value: ({ ageMs }) => (ageMs ? formatAge(ageMs) : undefined),
    },
  ],
  delayed: [{ name: 'delayed', type: 'int64', value: formatDelayed }],
  delayedExact: [],
  paused: [],
  maxPerS: [
    { name: 'limit', type: 'string', value: ({ maxPerS }) => maxPerS && formatRate(maxPerS) },
  ],
  failed: [
    { name: 'failed', type: 'int32', value: ({ failed }) => failed && formatFailed(failed) },
  ],
}

/** Like `table`, but with values such as `3 min ago` and `30/m`. */
export function readableTable<Row extends Readable>(
  view: View<Row>,
  rows: readonly Row[],
  format: Format,
): string {
  const fields = view.fields.flatMap(
    (field): readonly Field<Row>[] => readableFields[field.name] ?? [field],
  )
  return table({ ...view, fields }, rows, format)
}
