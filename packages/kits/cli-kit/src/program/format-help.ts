/** The output of `--format help`: columns, types and the shape of the JSON. Needs no cluster. */
import { type Field, type Format, jsonFields, table, type View } from '../output/output.ts'

export function formatHelp<Row>(view: View<Row>, allowed: readonly Format[]): string {
  const { parts } = view
  const rows =
    parts === undefined
      ? fieldRows('', view, visibleFormats)
      : [
          ...fieldRows('', view, () => 'json, ndjson'),
          ...fieldRows(`${parts.field}[].`, parts.view, visibleFormats),
        ]
  const shape = { apiVersion: 'naru/v1', kind: view.kind, items: ['…'], errors: ['…'] }
  return [
    `Formats: ${allowed.join(', ')}`,
    '',
    table({ kind: '', name: () => '', fields: helpFields }, rows, 'table').trimEnd(),
    '',
    'json    one document:',
    `        ${JSON.stringify(shape).replaceAll('"…"', '…')}`,
    '        int64 is a string, because JSON numbers are exact up to 2^53 only; a failure is',
    '        {"apiVersion":"naru/v1","kind":"Error","error":{"code":…,"reason":…,"message":…,"hint":…,"docs":…}}',
    `ndjson  ${view.ndjson ?? 'one item per line'}`,
    'tsv     no header, columns in this order, - for empty; tab, newline and backslash as \\t, \\n, \\\\',
    'name    one name per line',
    '',
  ]
    .filter(
      (text) => !/^(ndjson|tsv|name) /.test(text) || allowed.some((name) => text.startsWith(name)),
    )
    .join('\n')
}

interface HelpRow {
  readonly field: string
  readonly type: string
  readonly in: string
}

const helpFields: readonly Field<HelpRow>[] = [
  { name: 'field', type: 'string', value: (row) => row.field },
  { name: 'type', type: 'string', value: (row) => row.type },
  { name: 'shown in', type: 'string', value: (row) => row.in },
]

function fieldRows<Row>(
  prefix: string,
  view: View<Row>,
  formatsOf: (field: Field<Row>) => string,
): HelpRow[] {
  return jsonFields(view).map((field) => {
    return { field: `${prefix}${field.name}`, type: field.type, in: formatsOf(field) }
  })
}

function visibleFormats<Row>({ in: only }: Field<Row>): string {
  if (only === 'json') return 'json, ndjson'
  return only === 'wide' ? 'all but table' : 'all'
}
