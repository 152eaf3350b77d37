import { type Clock, silentLogger } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { type Command, decodeCommand, effectiveRetention, encodeCommand } from '@naru/metadata'
import { idOf, TestCluster } from '@naru/metadata/testing'
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { LocalReplica } from '@naru/replicas'
import { expect, it } from 'vitest'
import { RetentionHolds } from './retention-holds.ts'

const hourMs = 3_600_000
const dayMs = 24 * hourMs
const weekMs = 7 * dayMs
const startMs = 1_800_000_000_123
const topicId = idOf(1)

function setUp(retentionMs = weekMs) {
  const cluster = new TestCluster(1)
  cluster.topic([1])
  cluster.nowMs = startMs
  const controller = { requests: 0, error: undefined as KafkaError | undefined }
  const submit = async (command: Command) => {
    controller.requests++
    await Promise.resolve()
    return controller.error ?? cluster.run(decodeCommand(encodeCommand(command)))
  }
  const holds = new RetentionHolds({
    metadata: { image: cluster.image, submit } as unknown as MetadataRuntime,
    clock: { now: () => cluster.nowMs } as Clock,
    logger: silentLogger,
  })
  const config = { retentionMs, retentionBytes: -1 }
  const replica = { topic: 'orders', topicId, config } as LocalReplica
  return {
    cluster,
    controller,
    config,
    hold: (delayMs: number, timestampMs = cluster.nowMs) =>
      holds.hold(replica, { timestampMs, dueAtMs: cluster.nowMs + delayMs }),
    retainedUntilMs: (timestampMs: number) => holds.retainedUntilMs(replica, timestampMs),
    retentionAt: (nowMs: number) =>
      effectiveRetention(config, cluster.image.retentionHolds.get(topicId), nowMs).retentionMs,
  }
}

it('keeps a batch for half of the retention beyond its delay, and no longer than it reports', async () => {
  const { hold, retainedUntilMs, retentionAt } = setUp()
  expect(retainedUntilMs(startMs)).toBe(startMs + weekMs)
  await expect(hold(30 * dayMs)).resolves.toBeUndefined()
  const endMs = retainedUntilMs(startMs)
  expect(endMs - startMs).toBeGreaterThanOrEqual(30 * dayMs + weekMs / 2)
  expect(endMs - startMs).toBeLessThanOrEqual(30 * dayMs + weekMs / 2 + weekMs / 4)
  const isExpiredAt = (nowMs: number) => nowMs - startMs > retentionAt(nowMs)
  expect([isExpiredAt(endMs - 1), isExpiredAt(endMs + 1)]).toEqual([false, true])
  expect(hold(30 * dayMs)).toBeUndefined()
})

it('keeps a held batch when retention.ms is lowered', async () => {
  const { hold, config, retainedUntilMs } = setUp()
  await hold(30 * dayMs)
  const endMs = retainedUntilMs(startMs)
  config.retentionMs = 1
  expect(retainedUntilMs(startMs)).toBe(endMs)
})

it('needs no hold for a short delay, one that has long ended, or an unlimited retention', () => {
  expect(setUp().hold(weekMs / 2)).toBeUndefined()
  expect(setUp().hold(-weekMs, 0)).toBeUndefined()
  expect(setUp(2 ** 63).hold(365 * dayMs, -1)).toBeUndefined()
  const { hold, retainedUntilMs } = setUp(-1)
  expect([hold(365 * dayMs), retainedUntilMs(0)]).toEqual([undefined, Infinity])
})

it.each([
  { timestampMs: -1, isKept: true },
  { timestampMs: 0, isKept: false },
  { timestampMs: startMs - 10 * dayMs, isKept: true },
  { timestampMs: 2 ** 63, isKept: true },
])('bounds the hold for the timestamp $timestampMs', async ({ timestampMs, isKept }) => {
  const { hold, retainedUntilMs, retentionAt } = setUp()
  const delayMs = 30 * dayMs
  await hold(delayMs, timestampMs)
  expect(retentionAt(startMs) - weekMs).toBeLessThanOrEqual(delayMs + weekMs + weekMs / 4)
  const neededMs = startMs + delayMs + weekMs / 2
  expect(retainedUntilMs(timestampMs) >= neededMs).toBe(isKept)
  expect(retainedUntilMs(startMs)).toBeGreaterThanOrEqual(neededMs)
  expect(hold(delayMs, timestampMs)).toBeUndefined()
})

it.each([
  { retentionMs: weekMs, maxRequests: 3 },
  { retentionMs: 0, maxRequests: 49 },
])('seldom raises the hold of a stream of jobs: %o', async ({ retentionMs, maxRequests }) => {
  const { cluster, controller, hold } = setUp(retentionMs)
  for (; cluster.nowMs < startMs + 2 * dayMs; cluster.nowMs += 60_000) await hold(30 * dayMs)
  expect(controller.requests).toBeLessThanOrEqual(maxRequests)
})

it('shares a request among the calls that it covers', async () => {
  const { controller, hold, retainedUntilMs } = setUp()
  await Promise.all([30, 20, 30, 60, 40].map((days) => hold(days * dayMs)))
  expect(controller.requests).toBe(2)
  expect(retainedUntilMs(startMs)).toBeGreaterThan(startMs + 60 * dayMs)
})

it('gives an error to every waiting call, and asks again at the next', async () => {
  const { controller, hold } = setUp()
  const error = kafkaErrors.REQUEST_TIMED_OUT
  controller.error = error
  expect(await Promise.all([hold(30 * dayMs), hold(20 * dayMs)])).toEqual([error, error])
  controller.error = undefined
  await expect(hold(30 * dayMs)).resolves.toBeUndefined()
  expect(controller.requests).toBe(2)
})
