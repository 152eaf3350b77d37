import type { Caller } from '@naru/service-kit'
import { expect, it } from 'vitest'
import type { PersistentQuery } from '../catalog/catalog.ts'
import { readableNotices } from './persistent-notices.ts'

const join = { sources: [{ topic: 'orders' }, { topic: 'salaries' }] } as unknown as PersistentQuery
const notices = [{ subject: 'skippedRecords', message: 'Cannot convert "secret" to INTEGER' }]

function readerOf(...readable: string[]): Caller {
  const allowedTopics: Caller['allowedTopics'] = async (operation) =>
    new Set(operation === 'READ' ? readable : ['orders', 'salaries'])
  return { allowedTopics } as Caller
}

it('shows the notices of a query only to a caller who may read all of its sources', async () => {
  expect(await readableNotices(readerOf('orders', 'salaries'), join, notices)).toEqual(notices)
  expect(await readableNotices(readerOf('orders'), join, notices)).toEqual([])
})
