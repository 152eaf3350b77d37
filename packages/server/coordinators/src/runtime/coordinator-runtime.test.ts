// Tests when a coordinator persists records and sends responses, using a manually committed log.
import { SimulatedClock } from '@naru/fakes'
import { type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { readBatchHeader } from '@naru/records'
import { describe, expect, it } from 'vitest'
import { MemoryPartition } from '../testing/memory-partition.ts'
import type { CoordinatorRuntime } from './coordinator-runtime.ts'

/** A state machine that sums numbers and writes each one as a record. */
class SumStateMachine {
  readonly sizeBytes = 0
  total = 0
  nextDeadlineMs = Number.POSITIVE_INFINITY
  loadedAtMs: number | undefined
  #records: number[] = []
  #responders: ((error?: KafkaError) => void)[] = []

  add(number: number, respond: (result: Result<number>) => void): void {
    this.total += number
    const { total } = this
    if (number !== 0) this.#records.push(number)
    this.#responders.push((error) => respond(error ?? total))
  }

  drain() {
    const output = { records: this.#records, responses: this.#responders }
    this.#records = []
    this.#responders = []
    return output
  }

  replay(number: number): void {
    this.total += number
  }

  isIdle(): boolean {
    return false
  }

  sizeOf(): number {
    return 0
  }

  evict(): void {}

  onLoaded(_id: string, _lastWriteMs: number, { nowMs }: { nowMs: number }): void {
    this.loadedAtMs = nowMs
  }

  expire({ nowMs }: { nowMs: number }): void {
    if (this.nextDeadlineMs > nowMs) return
    this.nextDeadlineMs = Number.POSITIVE_INFINITY
    this.#records.push(1_000)
    this.total += 1_000
  }
}

const codec = {
  encode: (number: number) => ({
    key: Buffer.from('n'),
    value: Buffer.from(String(BigInt(number))),
  }),
  decode: (_: Buffer, value: Buffer | null) => Number(value),
  idOf: () => 'sum',
  summarize: () => ({ idleSinceMs: undefined, summary: null }),
}

class TestEnvironment {
  readonly clock = new SimulatedClock()
  readonly log = new MemoryPartition(this.clock)
  onFailed = (error: unknown): void => {
    throw error
  }
  core = new SumStateMachine()
  coordination = this.becomeLeader()

  becomeLeader(): CoordinatorRuntime<SumStateMachine, number, null> {
    this.core = new SumStateMachine()
    const onFailed = (error: unknown) => this.onFailed(error)
    this.coordination = this.log.lead({ core: this.core, codec, onFailed })
    return this.coordination
  }

  add(number: number): { result?: Result<number> } {
    const request: { result?: Result<number> } = {}
    const response = this.coordination.execute<number>('sum', (core, respond) =>
      core.add(number, respond),
    )
    void response.then((result) => {
      request.result = result
    })
    return request
  }

  async run(ms = 10): Promise<void> {
    const endMs = this.clock.monotonic() + ms
    this.clock.setTimer(ms, () => {})
    await this.clock.settle()
    while (this.clock.monotonic() < endMs) await this.clock.step()
    await this.clock.settle()
  }
}

describe('coordinator runtime', () => {
  it('defers responses, including reads, until prior writes are committed', async () => {
    const env = new TestEnvironment()
    await env.run()
    const added = env.add(5)
    await env.run()
    const request = env.add(0)
    await env.run()
    expect([added.result, request.result]).toEqual([undefined, undefined])
    env.log.commit()
    await env.run()
    expect([added.result, request.result]).toEqual([5, 5])
    const secondRead = env.add(0)
    await env.clock.settle()
    expect(secondRead.result).toBe(5)
  })

  it('batches the writes of one event-loop tick', async () => {
    const env = new TestEnvironment()
    await env.run()
    for (const number of [1, 2, 3]) env.add(number)
    await env.run()
    expect(env.log.batches.map((batch) => readBatchHeader(batch).recordCount)).toEqual([3])
  })

  it('restores its state from the log', async () => {
    const env = new TestEnvironment()
    await env.run()
    for (const number of [1, 2, 3]) {
      env.add(number)
      await env.run()
    }
    env.coordination.close()
    env.log.readMs = 20
    env.becomeLeader()
    const early = env.add(4)
    await env.run(200)
    env.log.commit()
    await env.run()
    expect(early.result).toBe(10)
    expect(env.core.loadedAtMs).toBeGreaterThan(60)
  })

  it('responds with COORDINATOR_LOAD_IN_PROGRESS when loading is slow', async () => {
    const env = new TestEnvironment()
    await env.run()
    env.add(1)
    await env.run()
    env.log.readMs = 5_000
    env.becomeLeader()
    const early = env.add(1)
    await env.run(600)
    expect(early.result).toBe(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
    const later = env.add(1)
    await env.run()
    expect(later.result).toBe(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
    await env.run(6_000)
    expect(env.core.total).toBe(1)
  })

  it('fails pending requests with NOT_COORDINATOR when closed', async () => {
    const env = new TestEnvironment()
    await env.run()
    const waiting = env.add(1)
    await env.run()
    env.coordination.close()
    const late = env.add(1)
    await env.run()
    const error = kafkaErrors.NOT_COORDINATOR
    expect([waiting.result, late.result]).toEqual([error, error])
  })

  it('responds with NOT_COORDINATOR after losing leadership', async () => {
    const env = new TestEnvironment()
    await env.run()
    env.log.isLeading = false
    const rejected = env.add(1)
    await env.run()
    expect(rejected.result).toBe(kafkaErrors.NOT_COORDINATOR)
  })

  it('responds with COORDINATOR_NOT_AVAILABLE on a write timeout and keeps serving', async () => {
    const env = new TestEnvironment()
    await env.run()
    const timedOut = env.add(1)
    await env.run()
    env.log.commit(kafkaErrors.REQUEST_TIMED_OUT)
    await env.run()
    expect(timedOut.result).toBe(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
    const next = env.add(1)
    await env.run()
    env.log.commit()
    await env.run()
    expect(next.result).toBe(2)
  })

  it('runs expirations at their deadline', async () => {
    const env = new TestEnvironment()
    await env.run()
    env.core.nextDeadlineMs = 500
    const request = env.add(0)
    await env.run(400)
    expect([request.result, env.log.batches.length]).toEqual([0, 0])
    await env.run(200)
    expect([env.core.total, env.log.batches.length]).toEqual([1_000, 1])
  })
})

describe('an exception', () => {
  const bug = () => {
    throw new RangeError('bug')
  }

  async function setup() {
    const env = new TestEnvironment()
    const failures: unknown[] = []
    env.onFailed = (error) => void failures.push(error)
    await env.run()
    return { env, failures }
  }

  it.each([
    ['a command', (core: SumStateMachine) => core.add(bug(), () => {})],
    ['the codec', (core: SumStateMachine) => core.add(0.5, () => {})],
  ])('in %s fails that request, has others retry, and writes nothing', async (_, command) => {
    const { env, failures } = await setup()
    const other = env.add(1)
    expect(await env.coordination.execute('sum', command)).toBe(kafkaErrors.UNKNOWN_SERVER_ERROR)
    await env.run()
    expect(other.result).toBe(kafkaErrors.NOT_COORDINATOR)
    expect(env.log.batches).toEqual([])
    expect(failures).toEqual([expect.any(RangeError)])
  })

  it('in a timer closes the coordinator', async () => {
    const { env, failures } = await setup()
    env.core.nextDeadlineMs = env.clock.monotonic() + 1
    env.core.expire = bug
    env.add(0)
    await env.run()
    expect(failures).toEqual([expect.any(RangeError)])
  })
})

it('writes plain records, transactional records and markers in command order', async () => {
  const env = new TestEnvironment()
  await env.run()
  const producer = { producerId: 7n, producerEpoch: 0 }
  const addInTransaction = (error?: KafkaError) =>
    env.coordination.executeTransactional<number>(
      'sum',
      { ...producer, validate: () => error },
      (core, respond) => core.add(10, respond),
    )
  env.add(1)
  void addInTransaction()
  env.add(2)
  const rejected = addInTransaction(kafkaErrors.INVALID_TXN_STATE)
  env.add(3)
  const marker = { ...producer, isCommit: true, coordinatorEpoch: 0, transactionVersion: 1 }
  const completed = env.coordination.completeTransaction(marker)
  expect(env.log.batches.map((batch) => readBatchHeader(batch).attributes)).toEqual([
    0, 16, 0, 0, 48,
  ])
  expect(await rejected).toBe(kafkaErrors.INVALID_TXN_STATE)
  expect(env.core.total).toBe(16)
  env.log.commit(kafkaErrors.REQUEST_TIMED_OUT)
  expect(await completed).toBe(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
})
