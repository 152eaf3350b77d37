import { GapError } from '@naru/client'
import { expect, it } from 'vitest'
import { StreamsBuilder } from '../index.ts'
import { TaskHarness } from '../testing/task-harness.ts'
import type { TaskOptions } from './ports.ts'

/** A task that has committed offset 1, and whose consumer continues at offset 5. */
async function afterGap(isRepartitioned: boolean, options: Partial<TaskOptions> = {}) {
  const builder = new StreamsBuilder()
  const input = builder.stream('in')
  ;(isRepartitioned ? input.repartition() : input).to('out')
  const subtopology = builder.build().plan('app').subtopologies.at(-1)
  const topic = subtopology?.sourceTopics[0] as string
  const harness = new TaskHarness(builder.build(), {
    ...options,
    ...(subtopology && { subtopology }),
  })
  harness.add(topic, ['k', '0'])
  await harness.commit()
  const record = { offset: 5n, key: null, value: Buffer.from('5'), timestamp: 0, headers: [] }
  harness.task.addGap({ topic, partition: 3, kind: 'deleted', offset: 1n, nextOffset: 5n })
  harness.task.addRecords(topic, [record], { nextOffset: 6n, isCaughtUp: true })
  return { harness, topic }
}

it.each([false, true])('no commit passes deleted input (repartitioned: %s)', async (isInternal) => {
  const { harness, topic } = await afterGap(isInternal)
  await expect(harness.task.flush()).rejects.toMatchObject({
    stage: 'read',
    message: expect.stringContaining(
      `${topic}-3 at offset 1: Offsets 1 to 4 of ${topic}:3 were deleted`,
    ),
    cause: expect.any(GapError),
  })
  expect([harness.values(), harness.task.hasStoppedAtRecord]).toEqual([['0'], false])
})

it.each([false, true])(
  'deleted input is one dead letter (repartitioned: %s)',
  async (isInternal) => {
    const { harness } = await afterGap(isInternal, { deadLetterTopic: 'dead' })
    expect(await harness.commit()).toMatchObject([{ offset: 6n }])
    expect([harness.values(), harness.values('dead')]).toEqual([['0', '5'], [null]])
    const { headers = [] } = harness.sent.find(({ topic }) => topic === 'dead') ?? {}
    const details = headers.map(({ value }) => String(value)).join()
    expect(details).toContain('Offsets 1 to 4')
    expect(details).not.toContain('To continue')
  },
)
