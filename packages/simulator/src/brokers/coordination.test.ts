// How the decisions of a coordinator become durable, and when they are told: on a log that the test commits by hand.
import { silentLogger } from '@naru/base'
import { Coordination, type CoordinatorLog } from '@naru/coordinator-runtime'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { assignOffset, readBatchHeader } from '@naru/records'
import { describe, expect, it } from 'vitest'
import { SimulatedClock } from '../machine/simulated-clock.ts'

/** Adds up what it is given; each number is a record. */
class Sum {
  total = 0
  nextDeadlineMs = Number.POSITIVE_INFINITY
  beganAtMs: number | undefined
  #records: number[] = []
  #answers: ((failed?: KafkaError) => void)[] = []

  add(number: number, answer: (result: number | KafkaError) => void): void {
    this.total += number
    const { total } = this
    if (number !== 0) this.#records.push(number)
    this.#answers.push((failed) => answer(failed ?? total))
  }

  take() {
    const output = { records: this.#records, answers: this.#answers }
    this.#records = []
    this.#answers = []
    return output
  }

  replay(number: number): void {
    this.total += number
  }

  begin({ nowMs }: { nowMs: number }): void {
    this.beganAtMs = nowMs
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

class World implements CoordinatorLog {
  readonly clock = new SimulatedClock()
  readonly batches: Buffer[] = []
  readonly logStartOffset = 0n
  logEndOffset = 0n
  isLeading = true
  readMs = 0
  readonly #waiting: { endOffset: bigint; done: (error: KafkaError | undefined) => void }[] = []
  onFailed = (error: unknown): void => {
    throw error
  }
  core = new Sum()
  coordination = this.lead()

  lead(): Coordination<Sum, number> {
    this.core = new Sum()
    this.coordination = new Coordination({
      ...{ core: this.core, codec, log: this, clock: this.clock, logger: silentLogger },
      onFailed: (error) => this.onFailed(error),
    })
    return this.coordination
  }

  async read(offset: bigint): Promise<Buffer> {
    if (this.readMs > 0) await this.clock.pause(this.readMs)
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

  whenCommitted(endOffset: bigint, done: (error: KafkaError | undefined) => void): void {
    if (endOffset <= this.committed) done(undefined)
    else this.#waiting.push({ endOffset, done })
  }

  committed = 0n

  commit(error?: KafkaError): void {
    if (error === undefined) this.committed = this.logEndOffset
    for (const { done } of this.#waiting.splice(0)) done(error)
  }

  add(number: number): { result?: number | KafkaError } {
    const asked: { result?: number | KafkaError } = {}
    const answered = this.coordination.ask<number>((core, answer) => core.add(number, answer))
    void answered.then((result) => {
      asked.result = result
    })
    return asked
  }

  async run(ms = 10): Promise<void> {
    const endMs = this.clock.monotonic() + ms
    this.clock.setTimer(ms, () => {})
    while (this.clock.monotonic() < endMs) await this.clock.step()
    await this.clock.settle()
  }
}

describe('Coordination', () => {
  it('tells nobody what is not committed, also who only asks', async () => {
    const world = new World()
    await world.run()
    const added = world.add(5)
    await world.run()
    const asked = world.add(0)
    await world.run()
    expect([added.result, asked.result]).toEqual([undefined, undefined])
    world.commit()
    await world.run()
    expect([added.result, asked.result]).toEqual([5, 5])
    const again = world.add(0)
    await world.clock.settle()
    expect(again.result).toBe(5)
  })

  it('writes what came in one turn in one batch', async () => {
    const world = new World()
    await world.run()
    for (const number of [1, 2, 3]) world.add(number)
    await world.run()
    expect(world.batches.map((batch) => readBatchHeader(batch).recordCount)).toEqual([3])
  })

  it('goes on with what the log has', async () => {
    const world = new World()
    await world.run()
    for (const number of [1, 2, 3]) {
      world.add(number)
      await world.run()
    }
    world.coordination.end()
    world.readMs = 20
    world.lead()
    const early = world.add(4)
    await world.run(200)
    world.commit()
    await world.run()
    expect(early.result).toBe(10)
    expect(world.core.beganAtMs).toBeGreaterThan(60)
  })

  it('keeps nobody waiting for long who comes while the log is read', async () => {
    const world = new World()
    await world.run()
    world.add(1)
    await world.run()
    world.readMs = 5_000
    world.lead()
    const early = world.add(1)
    await world.run(600)
    expect(early.result).toBe(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
    const later = world.add(1)
    await world.run()
    expect(later.result).toBe(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
    await world.run(6_000)
    expect(world.core.total).toBe(1)
  })

  it('sends those who wait to the next coordinator when it is over', async () => {
    const world = new World()
    await world.run()
    const waiting = world.add(1)
    await world.run()
    world.coordination.end()
    const late = world.add(1)
    await world.run()
    const error = kafkaErrors.NOT_COORDINATOR
    expect([waiting.result, late.result]).toEqual([error, error])
  })

  it('is over when the log is led elsewhere', async () => {
    const world = new World()
    await world.run()
    world.isLeading = false
    const refused = world.add(1)
    await world.run()
    expect(refused.result).toBe(kafkaErrors.NOT_COORDINATOR)
  })

  it('says so where nobody knows whether a write will last, and goes on', async () => {
    const world = new World()
    await world.run()
    const doubtful = world.add(1)
    await world.run()
    world.commit(kafkaErrors.REQUEST_TIMED_OUT)
    await world.run()
    expect(doubtful.result).toBe(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
    const next = world.add(1)
    await world.run()
    world.commit()
    await world.run()
    expect(next.result).toBe(2)
  })

  it('does what is due by itself', async () => {
    const world = new World()
    await world.run()
    world.core.nextDeadlineMs = 500
    const asked = world.add(0)
    await world.run(400)
    expect([asked.result, world.batches.length]).toEqual([0, 0])
    await world.run(200)
    expect([world.core.total, world.batches.length]).toEqual([1_000, 1])
  })
})

describe('an exception', () => {
  const bug = () => {
    throw new RangeError('bug')
  }

  async function loaded() {
    const world = new World()
    const failures: unknown[] = []
    world.onFailed = (error) => void failures.push(error)
    await world.run()
    return { world, failures }
  }

  it.each([
    ['a command', (core: Sum) => core.add(bug(), () => {})],
    ['the codec', (core: Sum) => core.add(0.5, () => {})],
  ])('in %s fails that request, has others retry, and writes nothing', async (_, command) => {
    const { world, failures } = await loaded()
    const other = world.add(1)
    expect(await world.coordination.ask(command)).toBe(kafkaErrors.UNKNOWN_SERVER_ERROR)
    await world.run()
    expect(other.result).toBe(kafkaErrors.NOT_COORDINATOR)
    expect(world.batches).toEqual([])
    expect(failures).toEqual([expect.any(RangeError)])
  })

  it('in a timer ends the coordinator', async () => {
    const { world, failures } = await loaded()
    world.core.nextDeadlineMs = world.clock.monotonic() + 1
    world.core.expire = bug
    world.add(0)
    await world.run()
    expect(failures).toEqual([expect.any(RangeError)])
  })
})
