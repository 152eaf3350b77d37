import { SeededRandom } from '@naru/fakes'
import { isError, type KafkaError } from '@naru/model'
import { expect, it } from 'vitest'
import { type Page, paginate } from './page.ts'

const options = {
  nameOf: (name: string) => name,
  slicer: { shouldYield: () => false, async yield() {} },
}

function page(items: readonly string[], pageSize: number, pageToken = '') {
  return paginate(items, { pageSize, pageToken }, options) as Promise<Page<string>>
}

it('resumes after the last name, even if items were added or removed', async () => {
  const first = await page(['d', 'b', 'a', 'c'], 2)
  expect(first.items).toEqual(['a', 'b'])
  const second = await page(['aa', 'c', 'd', 'bb'], 2, first.nextPageToken)
  expect(second.items).toEqual(['bb', 'c'])
  expect(await page(['aa', 'c', 'd'], 2, second.nextPageToken)).toEqual({
    items: ['d'],
    nextPageToken: '',
  })
  expect(await page([], 2, second.nextPageToken)).toEqual({ items: [], nextPageToken: '' })
})

it('returns no token when the last page is exactly full', async () => {
  expect((await page(['a', 'b'], 2)).nextPageToken).toBe('')
})

it('supports non-ASCII names', async () => {
  const { nextPageToken } = await page(['ü/?~', '€'], 1)
  expect(nextPageToken).toMatch(/^[\w-]+$/)
  expect((await page(['ü/?~', '€'], 1, nextPageToken)).items).toEqual(['€'])
})

it('ends a page early when isFull returns true', async () => {
  const isFull = (items: readonly string[]) => items.length === 1
  const request = { pageSize: 5, pageToken: '' }
  expect(await paginate(['b', 'a'], request, { ...options, isFull })).toMatchObject({
    items: ['a'],
  })
})

it.each([
  [{ pageSize: -1, pageToken: '' }, 'page_size'],
  [{ pageSize: 1_001, pageToken: '' }, 'page_size'],
  [{ pageSize: 1, pageToken: 'a b' }, 'page_token'],
  [{ pageSize: 1, pageToken: 'A' }, 'page_token'],
])('rejects %o', async (request, field) => {
  const rejection = await paginate(['a'], request, options)
  expect(isError(rejection)).toBe(true)
  expect((rejection as KafkaError).details.field).toBe(field)
})

it.each([1, 7, 100])('pages of %i list each name once, in order', async (pageSize) => {
  const random = new SeededRandom(pageSize)
  const names = Array.from({ length: 300 }, () => `n${random.uint32() % 200}`)
  const listed: string[] = []
  let token = ''
  do {
    const { items, nextPageToken } = await page(names, pageSize, token)
    listed.push(...items)
    token = nextPageToken
  } while (token !== '')
  expect(listed).toEqual([...new Set(names)].sort())
})

it.each([1_000, 10_000])('a step compares only a few of %i items', async (count) => {
  const visits = [0]
  const nameOf = (name: string) => {
    visits.push((visits.pop() as number) + 1)
    return name
  }
  const slicer = { shouldYield: () => true, yield: async () => void visits.push(0) }
  const names = Array.from({ length: count }, (_, index) => `n${count - index}`)
  await paginate(names, { pageSize: 100, pageToken: '' }, { nameOf, slicer })
  expect(Math.max(...visits)).toBeLessThan(10)
})
