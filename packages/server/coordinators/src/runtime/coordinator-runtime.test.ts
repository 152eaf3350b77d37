// Tests when a coordinator persists records and sends responses, using a manually committed log.
import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { assignOffset, encodeMarker, readBatchHeader, type TransactionMarker } from '@naru/records'
import { describe, expect, it } from 'vitest'
import type { CoordinatorLog } from './coordinator-core.ts'
import { CoordinatorRuntime } from './coordinator-runtime.ts'

/** A state machine that sums numbers and writes each one as a record. */
class SumStateMachine {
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

  onLoaded({ nowMs }: { nowMs: number }): void {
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
}

class TestEnvironment implements CoordinatorLog {
  readonly clock = new SimulatedClock()
  readonly batches: Buffer[] = []
  readonly logStartOffset = 0n
  logEndOffset = 0n
  isLeading = true
  readMs = 0
  readonly #commitWaiters: { endOffset: bigint; done: (error: KafkaError | undefined) => void }[] =
    []
  onFailed = (error: unknown): void => {
    throw error
  }
  core = new SumStateMachine()
  coordination = this.becomeLeader()

  becomeLeader(): CoordinatorRuntime<SumStateMachine, number> {
    this.core = new SumStateMachine()
    this.coordination = new CoordinatorRuntime({
      core: this.core,
      codec,
      log: this,
      clock: this.clock,
      logger: silentLogger,
      onFailed: (error) => this.onFailed(error),
    })
    return this.coordination
  }

  async read(offset: bigint): Promise<Buffer> {
    if (this.readMs > 0) await this.clock.sleep(this.readMs)
    const isLater = (batch: Buffer) => readBatchHeader(batch).lastOffset >= offset
    return this.batches.find(isLater) ?? Buffer.alloc(0)
  }

  append(batch: Buffer): bigint | undefined {
    if (!this.isLeading) return undefined
    assignOffset(batch, 0, { baseOffset: this.logEndOffset, leaderEpoch: 1 })
    this.batches.push(batch)
    this.logEndOffset = readBatchHeader(batch).lastOffset + 1n
    return this.logEndOffset
  }

  appendMarker(marker: TransactionMarker): Result<bigint> {
    return this.append(encodeMarker(marker, 0n)) ?? kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }

  whenCommitted(endOffset: bigint, done: (error: KafkaError | undefined) => void): void {
    if (endOffset <= this.committed) done(undefined)
    else this.#commitWaiters.push({ endOffset, done })
  }

  committed = 0n

  commit(error?: KafkaError): void {
    if (error === undefined) this.committed = this.logEndOffset
    for (const { done } of this.#commitWaiters.splice(0)) done(error)
  }

  add(number: number): { result?: Result<number> } {
    const request: { result?: Result<number> } = {}
    const response = this.coordination.execute<number>((core, respond) => core.add(number, respond))
    void response.then((result) => {
      request.result = result
    })
    return request
  }

  async run(ms = 10): Promise<void> {
    const endMs = this.clock.monotonic() + ms
    this.clock.setTimer(ms, () => {})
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
    env.commit()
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
    expect(env.batches.map((batch) => readBatchHeader(batch).recordCount)).toEqual([3])
  })

  it('restores its state from the log', async () => {
    const env = new TestEnvironment()
    await env.run()
    for (const number of [1, 2, 3]) {
      env.add(number)
      await env.run()
    }
    env.coordination.close()
    env.readMs = 20
    env.becomeLeader()
    const early = env.add(4)
    await env.run(200)
    env.commit()
    await env.run()
    expect(early.result).toBe(10)
    expect(env.core.loadedAtMs).toBeGreaterThan(60)
  })

  it('responds with COORDINATOR_LOAD_IN_PROGRESS when loading is slow', async () => {
    const env = new TestEnvironment()
    await env.run()
    env.add(1)
    await env.run()
    env.readMs = 5_000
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
    env.isLeading = false
    const rejected = env.add(1)
    await env.run()
    expect(rejected.result).toBe(kafkaErrors.NOT_COORDINATOR)
  })

  it('responds with COORDINATOR_NOT_AVAILABLE on a write timeout and keeps serving', async () => {
    const env = new TestEnvironment()
    await env.run()
    const timedOut = env.add(1)
    await env.run()
    env.commit(kafkaErrors.REQUEST_TIMED_OUT)
    await env.run()
    expect(timedOut.result).toBe(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
    const next = env.add(1)
    await env.run()
    env.commit()
    await env.run()
    expect(next.result).toBe(2)
  })

  it('runs expirations at their deadline', async () => {
    const env = new TestEnvironment()
    await env.run()
    env.core.nextDeadlineMs = 500
    const request = env.add(0)
    await env.run(400)
    expect([request.result, env.batches.length]).toEqual([0, 0])
    await env.run(200)
    expect([env.core.total, env.batches.length]).toEqual([1_000, 1])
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
    expect(await env.coordination.execute(command)).toBe(kafkaErrors.UNKNOWN_SERVER_ERROR)
    await env.run()
    expect(other.result).toBe(kafkaErrors.NOT_COORDINATOR)
    expect(env.batches).toEqual([])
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
  const producer = { producerId: 7n, producerEpoch: 0 }
  const addInTransaction = (error?: KafkaError) =>
    env.coordination.executeTransactional<number>(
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
  expect(env.batches.map((batch) => readBatchHeader(batch).attributes)).toEqual([0, 16, 0, 0, 48])
  expect(await rejected).toBe(kafkaErrors.INVALID_TXN_STATE)
  expect(env.core.total).toBe(16)
  env.commit(kafkaErrors.REQUEST_TIMED_OUT)
  expect(await completed).toBe(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
})
