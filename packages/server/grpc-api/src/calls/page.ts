/**
 * Pagination. A token encodes the last item of the previous page, so it stays valid when items are
 * added or removed.
 */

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

/** Items must have unique names and may be unsorted. `isFull` can end a page early. */
export function paginate<T>(
  items: readonly T[],
  nameOf: (item: T) => string,
  { pageSize, pageToken }: PageRequest,
  isFull: (page: readonly T[]) => boolean = () => false,
): Result<Page<T>> {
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
  const remaining = items
    .filter((item) => pageToken === '' || nameOf(item) > after)
    .sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
  const page: T[] = []
  for (const item of remaining) {
    if (page.length === (pageSize || defaultPageSize) || isFull(page)) break
    page.push(item)
  }
  const last = page.at(-1)
  const isLastPage = last === undefined || page.length === remaining.length
  return { items: page, nextPageToken: isLastPage ? '' : encodeToken(nameOf(last)) }
}

function encodeToken(name: string): string {
  return Buffer.from(name).toString('base64url')
}

function decodeToken(token: string): string | undefined {
  const name = Buffer.from(token, 'base64url').toString()
  return encodeToken(name) === token ? name : undefined
}
