import { SimulatedClock } from '@naru/fakes'
import { type Caller, HttpError } from '@naru/service-kit'
import { expect, it } from 'vitest'
import type { Command } from '../../catalog/catalog.ts'
import { checkTypeSize, INTEGER, type SqlType, structOf } from '../../types/sql-type.ts'
import { jsonBytes, Ownership } from '../cluster/ownership.ts'
import { CatalogPolicy } from './catalog-policy.ts'

const named = (length: number) => structOf([{ name: 'x'.repeat(length), type: INTEGER }])
const repeated = (type: SqlType, length: number) =>
  structOf(Array.from({ length }, (_, index) => ({ name: `é"${index}`, type })))

function setUp() {
  const clock = new SimulatedClock()
  const ownership = new Ownership()
  const config = { 'ksql.catalog.max.bytes': 3000, 'ksql.catalog.user.max.bytes': 1000 }
  const policy = new CatalogPolicy({ clock, config } as never, ownership)
  const set = async (principal: string, name: string, type: SqlType | null) => {
    const command: Command = { types: [[name, type]] }
    const requireCluster = async () => {
      if (principal !== 'admin') throw new HttpError(40301, 'denied')
    }
    await policy.admit({ principal, requireCluster } as unknown as Caller, command)
    ownership.apply(command, principal)
  }
  return { clock, ownership, set }
}

it('only the creator of an object or an administrator changes it', async () => {
  const { ownership, set } = setUp()
  await set('alice', 'T', INTEGER)
  await expect(set('bob', 'T', null)).rejects.toThrow('Type T belongs to alice')
  await set('admin', 'T', named(1))
  expect(ownership.ownerOf('types', 'T')).toBe('alice')
  await set('alice', 'T', null)
  await set('bob', 'T', INTEGER)
  expect([ownership.ownerOf('types', 'T'), ownership.bytesOf('alice')]).toEqual(['bob', 0])
})

it('an object without an owner can be dropped from a full catalog', async () => {
  const { ownership, set } = setUp()
  for (const name of 'AB') ownership.apply({ types: [[name, named(5000)]] }, undefined)
  await set('bob', 'A', null)
  await set('bob', 'B', null)
  expect(ownership.totalBytes).toBe(0)
})

it('the catalog is bounded for each user and in total', async () => {
  const { set } = setUp()
  await set('alice', 'A', named(600))
  await expect(set('alice', 'B', named(600))).rejects.toThrow('ksql.catalog.user.max.bytes')
  await set('admin', 'B', named(2000))
  await expect(set('bob', 'C', named(600))).rejects.toThrow('(ksql.catalog.max.bytes)')
})

it('a user cannot fill the command topic by creating and dropping', async () => {
  const { clock, set } = setUp()
  const churn = async (rounds: number) => {
    for (let round = 0; round < rounds; round++) {
      await set('alice', 'A', named(800))
      await set('alice', 'A', null)
    }
  }
  await expect(churn(20)).rejects.toThrow('per hour')
  await clock.drive(clock.sleep(3_600_000))
  await churn(5)
})

it('a repeated type is measured without being expanded', async () => {
  const small = { list: [repeated(repeated(INTEGER, 3), 3), [], {}, null], absent: undefined }
  expect(jsonBytes(small)).toBe(Buffer.byteLength(JSON.stringify(small)))
  const huge = repeated(repeated(repeated(named(300_000), 100), 100), 100)
  await expect(setUp().set('admin', 'T', huge)).rejects.toThrow('must store <= 1000000 bytes')
  expect(() => checkTypeSize(repeated(named(300_000), 100))).toThrow('10000 parts')
})

it('a user gets a share of the persistent queries', async () => {
  const ownership = new Ownership()
  const config = {
    'ksql.catalog.max.bytes': 3000,
    'ksql.catalog.user.max.bytes': 1000,
    'ksql.query.persistent.active.limit': 4,
  }
  const policy = new CatalogPolicy({ clock: new SimulatedClock(), config } as never, ownership)
  const requireCluster = () => Promise.reject(new HttpError(40301, 'denied'))
  const set = async (principal: string, id: string) => {
    const command = { queries: [[id, {}]] } as unknown as Command
    await policy.admit({ principal, requireCluster } as unknown as Caller, command)
    ownership.apply(command, principal)
  }
  for (const id of ['A', 'B', 'B']) await set('alice', id)
  await expect(set('alice', 'C')).rejects.toThrow('alice holds 2, which is its share of 4')
  await set('bob', 'C')
})
