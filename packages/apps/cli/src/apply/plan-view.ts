/** How a plan is printed. */
import { formatBytes, pluralize } from '@naru/base'
import { escapeLine, styled, type View } from '@naru/cli-kit'
import type { Change, Loss } from './plan/change.ts'
import type { Estimate } from './remote/estimates.ts'

export interface PlanRow extends Pick<Change, 'action' | 'kind' | 'name' | 'details' | 'caution'> {
  readonly status: 'pending' | 'applied' | 'failed'
  readonly losses: readonly (Loss & Estimate)[]
}

export const planView: View<PlanRow> = {
  kind: 'ResourcePlan',
  name: ({ kind, name }) => `${kind} ${name}`.trim(),
  fields: [
    { name: 'action', type: 'string: create, update or delete', value: ({ action }) => action },
    { name: 'kind', type: 'string', value: ({ kind }) => kind },
    { name: 'name', type: 'string', value: ({ name }) => name },
    { name: 'status', type: 'string: pending, applied or failed', value: ({ status }) => status },
    { name: 'details', type: 'string[]', value: ({ details }) => details },
    { name: 'caution', type: 'string', in: 'json', value: ({ caution }) => caution },
    {
      name: 'losses',
      type: 'object[]: topic, reason, records, bytes',
      in: 'json',
      value: ({ losses }) =>
        losses.map(({ topic, reason, records, bytes }) => ({
          topic,
          reason,
          records: records?.toString() ?? null,
          bytes: bytes?.toString() ?? null,
        })),
    },
  ],
}

const signs = { create: '+', update: '~', delete: '-' }

export function titleOf(row: PlanRow): string {
  return `${row.action} ${planView.name(row)}`
}

export function lossText({ topic, reason, records, bytes }: Loss & Estimate): string {
  const amounts = [
    ...(records === undefined ? [] : [pluralize(records, 'record')]),
    ...(bytes === undefined ? [] : [`${formatBytes(Number(bytes))} on disk`]),
  ]
  const amount = amounts.length === 0 ? 'amount unknown' : `now up to ${amounts.join(', ')}`
  return `${topic}: ${reason} (${amount})`
}

export function planText(rows: readonly PlanRow[]): string {
  if (rows.length === 0) return 'no changes\n'
  const lines = rows.flatMap((row) => [
    styled(row.action === 'create' ? 'green' : 'yellow', `${signs[row.action]} ${titleOf(row)}`),
    ...row.details.map((detail) => `    ${escapeLine(detail)}`),
    ...(row.caution === undefined ? [] : [`    ${styled('bold', `! ${row.caution}`)}`]),
    ...row.losses.map((loss) => `    ${styled('bold', `! data loss in ${lossText(loss)}`)}`),
  ])
  const counts = Object.keys(signs).map(
    (action) => `${rows.filter((row) => row.action === action).length} to ${action}`,
  )
  return `${[...lines, counts.join(', ')].join('\n')}\n`
}
