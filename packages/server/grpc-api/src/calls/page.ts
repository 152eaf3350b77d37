/**
 * Pagination. A token encodes the last item of the previous page, so it stays valid when items are
 * added or removed.
 */

import type { Slicer } from '@naru/async'
import type { Result } from '@naru/model'
import { invalidField } from './rejection.ts'

export interface PageRequest {
  readonly pageSize: number
  readonly pageToken: string
}

export interface Page<T> {
  readonly items: readonly T[]
  readonly nextPageToken: string
}

const defaultPageSize = 100
const maxPageSize = 1_000

export interface PageOptions<T> {
  readonly nameOf: (item: T) => string
  readonly slicer: Slicer
  /** Can end a page early. */
  readonly isFull?: (page: readonly T[]) => boolean
}

/**
 * Selects a page in time slices, keeping no more than a page in memory. Items may be unsorted. Of
 * those with the same name, only the first is listed.
 */
export async function paginate<T>(
  items: Iterable<T>,
  { pageSize, pageToken }: PageRequest,
  { nameOf, slicer, isFull }: PageOptions<T>,
): Promise<Result<Page<T>>> {
  if (pageSize < 0 || pageSize > maxPageSize) {
    return invalidField(
      'page_size',
      `page_size must be between 0 and ${maxPageSize}, got ${pageSize}`,
    )
  }
  const after = decodeToken(pageToken)
  if (after === undefined)
    return invalidField(
      'page_token',
      `Invalid page_token "${pageToken}": expected the next_page_token of a previous response`,
    )
  const size = pageSize || defaultPageSize
  // One more than a page, which shows whether another page follows.
  const lowest: T[] = []
  for (const item of items) {
    if (slicer.shouldYield()) await slicer.yield()
    if (pageToken !== '' && nameOf(item) <= after) continue
    insertSorted(lowest, item, nameOf)
    if (lowest.length > size + 1) lowest.pop()
  }
  const page: T[] = []
  for (const item of lowest) {
    if (page.length === size || isFull?.(page)) break
    page.push(item)
  }
  const last = page.at(-1)
  const isLastPage = last === undefined || page.length === lowest.length
  return { items: page, nextPageToken: isLastPage ? '' : encodeToken(nameOf(last)) }
}

/** Does nothing if the name is already present. */
function insertSorted<T>(sorted: T[], item: T, nameOf: (item: T) => string): void {
  const name = nameOf(item)
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const other = nameOf(sorted[middle] as T)
    if (other === name) return
    if (other < name) low = middle + 1
    else high = middle
  }
  sorted.splice(low, 0, item)
}

function encodeToken(name: string): string {
  return Buffer.from(name).toString('base64url')
}

function decodeToken(token: string): string | undefined {
  const name = Buffer.from(token, 'base64url').toString()
  return encodeToken(name) === token ? name : undefined
}
