import type { ComponentChildren } from 'preact'
import { formatCount } from '../lib/format.ts'
import { setParams, useParam } from '../lib/router.ts'
import { Button } from './controls.tsx'

export interface Column<Row> {
  readonly title: string
  readonly cell: (row: Row) => ComponentChildren
  readonly sortBy?: (row: Row) => string | number
  /** CSS classes: `number`, `mono`, `name`, `fill`, `wrap`, `actions`. */
  readonly variant?: string
}

interface TableProps<Row> {
  label: string
  columns: readonly Column<Row>[]
  rows: readonly Row[]
  rowKey: (row: Row) => string | number
  empty?: ComponentChildren
  /** Distinguishes the URL parameters of several tables on a page. */
  prefix?: string
  /** The number of rows on all pages, if `rows` is only the current one. */
  total?: number
  onRowClick?: (row: Row) => void
}

export const pageSize = 25
const collator = new Intl.Collator('en', { numeric: true })

export function usePage(prefix = ''): number {
  return Math.max(1, Math.floor(Number(useParam(`${prefix}page`))) || 1)
}

/** Renders one page, however many rows there are. The order and the page are in the URL. */
export function Table<Row>(props: TableProps<Row>) {
  const { label, columns, rows, rowKey, empty = 'Nothing to show', prefix = '', onRowClick } = props
  const total = props.total ?? rows.length
  const order = useParam(`${prefix}sort`)
  const page = Math.min(usePage(prefix), Math.max(1, Math.ceil(total / pageSize)))
  const start = props.total === undefined ? (page - 1) * pageSize : 0
  const visible = sorted(rows, columns, order).slice(start, start + pageSize)
  if (total === 0) return typeof empty === 'string' ? <p class="empty">{empty}</p> : empty
  return (
    <>
      <section class="table" aria-label={`${label} table`} tabIndex={0}>
        <table aria-label={label}>
          <thead>
            <tr>
              {columns.map((column) => (
                <Heading key={column.title} column={column} order={order} prefix={prefix} />
              ))}
            </tr>
          </thead>
          <tbody>
            {visible.map((row) => (
              <tr
                key={rowKey(row)}
                class={onRowClick && 'clickable'}
                onClick={() => onRowClick?.(row)}
              >
                {columns.map(({ title, cell, variant }) => (
                  <td key={title} class={variant}>
                    {cell(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </section>
      {total > pageSize && <Pager page={page} total={total} prefix={prefix} />}
    </>
  )
}

/** `order` is the title of a column, with `-` before it for descending. */
function sorted<Row>(rows: readonly Row[], columns: readonly Column<Row>[], order: string) {
  const sortBy = columns.find(({ title }) => title === order.replace(/^-/, ''))?.sortBy
  if (sortBy === undefined) return rows
  const sign = order.startsWith('-') ? -1 : 1
  return rows.toSorted((first, second) => {
    const [a, b] = [sortBy(first), sortBy(second)]
    return sign * (typeof a === 'number' ? a - Number(b) : collator.compare(a, String(b)))
  })
}

function Heading<Row>({
  column,
  order,
  prefix,
}: {
  column: Column<Row>
  order: string
  prefix: string
}) {
  const { title, sortBy, variant } = column
  const direction = order === title ? 'ascending' : order === `-${title}` ? 'descending' : undefined
  const isDescendingNext =
    direction === undefined ? variant === 'number' : direction === 'ascending'
  const sort = () =>
    setParams({ [`${prefix}sort`]: isDescendingNext ? `-${title}` : title, [`${prefix}page`]: '' })
  return (
    <th scope="col" class={variant} aria-sort={direction}>
      {sortBy ? (
        <button type="button" onClick={sort}>
          {title}
        </button>
      ) : (
        <span>{title}</span>
      )}
    </th>
  )
}

function Pager({ page, total, prefix }: { page: number; total: number; prefix: string }) {
  const go = (target: number) => () => setParams({ [`${prefix}page`]: String(target) })
  const last = Math.min(total, page * pageSize)
  return (
    <div class="pager">
      <span>{`${formatCount((page - 1) * pageSize + 1)}–${formatCount(last)} of ${formatCount(total)}`}</span>
      <Button label="Previous" variant="small" isDisabled={page === 1} onClick={go(page - 1)} />
      <Button label="Next" variant="small" isDisabled={last === total} onClick={go(page + 1)} />
    </div>
  )
}
