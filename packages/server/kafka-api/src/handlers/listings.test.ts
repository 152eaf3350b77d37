import { kafkaErrors } from '@naru/model'
import type { HandlerContext } from '@naru/network'
import { describe, expect, it } from 'vitest'
import { BatchExecutor } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'
import { listGroups } from './list-groups.ts'
import { listTransactions } from './list-transactions.ts'

/** A response holds 127 ids of this length. */
const id = 'x'.repeat(1 << 20)
const item = { groupId: id, transactionalId: id, kind: 'classic', state: 'Empty' }
const context = {} as HandlerContext
const filters = {
  statesFilter: [],
  typesFilter: [],
  stateFilters: [],
  producerIdFilters: [],
  durationFilter: -1n,
  transactionalIdPattern: null,
}

/** Coordinators with `count` ids, which count how many they have read. */
function createPorts(count: number) {
  const coordinators = {
    readCount: 0,
    async list(select: (listing: typeof item) => unknown) {
      const listed: unknown[] = []
      for (let index = 0; index < count; index++) {
        this.readCount++
        listed.push(await select(item))
      }
      return listed
    },
  }
  const executor = new BatchExecutor({ monotonic: () => 0, setImmediate() {} })
  const ports = { executor, groups: coordinators, transactions: coordinators, clock: Date }
  return { coordinators, ports: ports as unknown as Ports }
}

describe.each(Object.entries({ listGroups, listTransactions }))('%s', (_, createHandler) => {
  it('stops reading and returns an error once the response is too large', async () => {
    const { coordinators, ports } = createPorts(1_000)
    const response = await createHandler(ports).handle(filters, context)
    expect(response).toMatchObject({ errorCode: kafkaErrors.POLICY_VIOLATION.code })
    expect(coordinators.readCount).toBe(128)
  })

  it('builds one large response at a time', async () => {
    const { coordinators, ports } = createPorts(100)
    const { handle } = createHandler(ports)
    const responses = [handle(filters, context), handle(filters, context)]
    expect(await responses[0]).toMatchObject({ errorCode: kafkaErrors.NONE.code })
    expect(coordinators.readCount).toBeLessThan(110)
    expect(await responses[1]).toMatchObject({ errorCode: kafkaErrors.NONE.code })
  })
})
