import { isError, type KafkaError } from '@naru/model'
import { expect, it } from 'vitest'
import { type Page, paginate } from './page.ts'

const nameOf = (name: string) => name

function page(items: readonly string[], pageSize: number, pageToken = ''): Page<string> {
  return paginate(items, nameOf, { pageSize, pageToken }) as Page<string>
}

it('resumes after the last name, even if items were added or removed', () => {
  const first = page(['d', 'b', 'a', 'c'], 2)
  expect(first.items).toEqual(['a', 'b'])
  const second = page(['aa', 'c', 'd', 'bb'], 2, first.nextPageToken)
  expect(second.items).toEqual(['bb', 'c'])
  expect(page(['aa', 'c', 'd'], 2, second.nextPageToken)).toEqual({
    items: ['d'],
    nextPageToken: '',
  })
  expect(page([], 2, second.nextPageToken)).toEqual({ items: [], nextPageToken: '' })
})

it('returns no token when the last page is exactly full', () => {
  expect(page(['a', 'b'], 2).nextPageToken).toBe('')
})

it('supports non-ASCII names', () => {
  const { nextPageToken } = page(['ü/?~', '€'], 1)
  expect(nextPageToken).toMatch(/^[\w-]+$/)
  expect(page(['ü/?~', '€'], 1, nextPageToken).items).toEqual(['€'])
})

it('ends a page early when isFull returns true', () => {
  const isFull = (items: readonly string[]) => items.length === 1
  const request = { pageSize: 5, pageToken: '' }
  expect(paginate(['b', 'a'], nameOf, request, isFull)).toMatchObject({ items: ['a'] })
})

it.each([
  [{ pageSize: -1, pageToken: '' }, 'page_size'],
  [{ pageSize: 1_001, pageToken: '' }, 'page_size'],
  [{ pageSize: 1, pageToken: 'a b' }, 'page_token'],
  [{ pageSize: 1, pageToken: 'A' }, 'page_token'],
])('rejects %o', (request, field) => {
  const rejection = paginate(['a'], nameOf, request)
  expect(isError(rejection)).toBe(true)
  expect((rejection as KafkaError).details.field).toBe(field)
})
