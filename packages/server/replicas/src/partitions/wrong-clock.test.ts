// A leader whose clock is eight days behind the majority's.
import { SimulatedClock } from '@naru/fakes'
import { CheckedClock } from '@naru/metadata'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { appendInOrder, clientOrigin, type ProduceResult } from '../records/append.ts'
import { assignment, startReplica } from '../testing/single-replica.ts'

const soleLeader = { ...assignment, leader: 1, leaderEpoch: 0, replicas: [1], isr: [1] }
const hourMs = 3_600_000

async function startLeader(configs: Record<string, string>) {
  const clock = new SimulatedClock()
  const now = () => clock.now() - 192 * hourMs
  const clusterTime = new CheckedClock({ now, monotonic: () => clock.monotonic() })
  const overrides = { clusterTime, topicDefaults: new Map(Object.entries(configs)) }
  const { replica } = await clock.drive(startReplica(clock, soleLeader, undefined, overrides))
  const compare = () => {
    const outliers = [{ nodeId: 1, timeMs: now() }]
    clusterTime.onComparison({ majorityMs: clock.now(), outliers }, clock.monotonic())
  }
  compare()
  return {
    clock,
    async settle() {
      await clock.drive(clock.sleep(3_000))
      compare()
    },
    write(aheadMs: number) {
      const timestamp = BigInt(clock.now() + aheadMs)
      const bytes = encodeBatch([{ key: null, value: null, headers: [], timestamp }])
      const request = { bytes, origin: clientOrigin, produceVersion: 9, timeoutMs: 5_000 }
      return clock.drive(
        new Promise<ProduceResult>((done) => appendInOrder(replica, { ...request, acks: 1 }, done)),
      )
    },
  }
}

it('accepts right timestamps, and rejects wrong ones for good only once its doubt has settled', async () => {
  const { write, settle } = await startLeader({ 'message.timestamp.before.max.ms': `${hourMs}` })
  const errorsOf = async (...aheadMs: number[]) => {
    const names: string[] = []
    for (const ms of aheadMs) names.push((await write(ms)).error.name)
    return names
  }
  expect(await errorsOf(0, 2 * hourMs)).toEqual(['NONE', 'LEADER_NOT_AVAILABLE'])
  await settle()
  const invalid = 'INVALID_TIMESTAMP'
  expect(await errorsOf(0, 2 * hourMs, -194 * hourMs)).toEqual(['NONE', invalid, invalid])
})

it("refuses LogAppendTime until its doubt has settled, and then uses the majority's time", async () => {
  const { write, settle, clock } = await startLeader({ 'message.timestamp.type': 'LogAppendTime' })
  expect((await write(0)).error.name).toBe('LEADER_NOT_AVAILABLE')
  await settle()
  const { logAppendTimeMs } = await write(0)
  expect(Math.abs(Number(logAppendTimeMs) - clock.now())).toBeLessThan(1_000)
})
