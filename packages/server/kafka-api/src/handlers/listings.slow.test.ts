import { ByteWriter } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import type { HandlerContext } from '@naru/network'
import { describe, expect, it, vi } from 'vitest'
import { BatchExecutor } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'
import { listGroups } from './list-groups.ts'
import { listTransactions } from './list-transactions.ts'

/** A response holds 127 ids of this length. */
const longId = 'x'.repeat(1 << 20)
const fields = { kind: 'classic', state: 'Empty', protocolType: '', producerId: 1n }
const filters = {
  statesFilter: [],
  typesFilter: [],
  stateFilters: [],
  producerIdFilters: [],
  durationFilter: -1n,
  transactionalIdPattern: null,
}

type SlicerClock = ConstructorParameters<typeof BatchExecutor>[0]

const stoppedClock: SlicerClock = { monotonic: () => 0, setImmediate() {} }

/** Coordinators with `count` ids, which count how many they have read. */
function createPorts(count: number, id = longId, clock: SlicerClock = stoppedClock) {
  const item = { ...fields, groupId: id, transactionalId: id }
  const coordinators = {
    readCount: 0,
    async list(select: (listing: typeof item) => unknown) {
      const listed: unknown[] = []
      for (let index = 0; index < count; index++) {
        this.readCount++
        listed.push(await select(item))
      }
      return listed.filter((entry) => entry !== undefined)
    },
  }
  const executor = new BatchExecutor(clock)
  const ports = { executor, groups: coordinators, transactions: coordinators, clock: Date }
  return { coordinators, ports: ports as unknown as Ports }
}

describe.each(Object.entries({ listGroups, listTransactions }))('%s', (_, createHandler) => {
  const { api } = createHandler(createPorts(0).ports)
  const [, apiVersion] = api.definition.versions
  const context = { apiVersion } as HandlerContext

  it('stops reading and returns an error once the response is too large', async () => {
    const { coordinators, ports } = createPorts(1_000)
    const response = await createHandler(ports).handle(filters, context)
    expect(response).toMatchObject({ errorCode: kafkaErrors.POLICY_VIOLATION.code })
    expect(coordinators.readCount).toBe(128)
  })

  it.each([3_000, 9_000])('encodes %i entries in steps', async (count) => {
    using utf8 = vi.spyOn(ByteWriter.prototype, 'utf8')
    const idsByTurn: number[] = []
    const endTurn = () => {
      idsByTurn.push(utf8.mock.calls.filter(([text]) => text === 'id').length)
      utf8.mockClear()
    }
    // Time passes only while entries are encoded, and one step uses up a slice.
    let nowMs = 0
    const clock: SlicerClock = {
      monotonic: () => nowMs + utf8.mock.calls.length,
      setImmediate(callback) {
        setImmediate(() => {
          nowMs += utf8.mock.calls.length
          endTurn()
          callback()
        })
      },
    }
    const { handle } = createHandler(createPorts(count, 'id', clock).ports)
    const response = await handle(filters, context)
    api.encodeResponse(new ByteWriter(), apiVersion, {
      throttleTimeMs: 0,
      ...(response as object),
    } as never)
    endTurn()
    expect(idsByTurn.reduce((sum, ids) => sum + ids)).toBe(count)
    expect(Math.max(...idsByTurn)).toBeLessThanOrEqual(2_000)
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

it.each([
  ['x.*', kafkaErrors.NONE],
  ['.*x.{200}', kafkaErrors.INVALID_REGULAR_EXPRESSION],
])('bounds the work of matching %s against a long transactional id', async (pattern, { code }) => {
  const handler = listTransactions(createPorts(1, 'x'.repeat(32_000)).ports)
  const request = { ...filters, transactionalIdPattern: pattern }
  const response = await handler.handle(request, { apiVersion: 2 } as HandlerContext)
  expect(response).toMatchObject({ errorCode: code })
})
