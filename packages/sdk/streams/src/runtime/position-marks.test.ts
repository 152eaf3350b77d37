import { silentLogger } from '@naru/base'
import type { CommittedOffset } from '@naru/client'
import { brokerError, HistoryGuard, type LogOffset } from '@naru/client/internal'
import { RestorableLogs } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import type { Deployment, TaskSpec } from './deployment.ts'
import { isRecoverable } from './failures.ts'
import { PositionMarks } from './position-marks.ts'

/** One task, which reads `input` and writes `output`, whose group has its offset in `committed`. */
function application({ outputs = 2, isRepartitioned = false, isExactlyOnce = true } = {}) {
  const logs = new RestorableLogs({ input: 1, output: outputs, changelog: 1 })
  const input = { topic: 'input', partition: 0 }
  const subtopology = { sinkTopics: ['output'], stores: [] as object[], nodes: [] as object[] }
  const task = { partition: 0, inputs: [input], subtopology } as unknown as TaskSpec
  const repartitionTopics = new Map(isRepartitioned ? [['input', 1]] : [])
  const plan = { repartitionTopics, subtopologies: [subtopology] }
  const limits = { maxOffsetMetadataBytes: 4096 }
  const deployment = { plan, tasks: [task], limits } as unknown as Deployment
  const config = {
    applicationId: 'app',
    processingGuarantee: isExactlyOnce ? 'exactly_once' : 'at_least_once',
    logger: silentLogger,
  } as const
  const group = { offsets: [] as CommittedOffset[], committed: async () => group.offsets }
  async function start() {
    const positions = new PositionMarks(new HistoryGuard(logs), deployment, config)
    await positions.check(group)
    const marks = await positions.load(task, group.offsets)
    async function commit(written: LogOffset[] = [], metadata = 'naru1 5') {
      const offsets = [{ ...input, offset: logs.log('input').endOffset, metadata }]
      const attached = await positions.attach([{ marks, offsets }], written)
      group.offsets = attached.map((offset) => ({ ...offset, leaderEpoch: -1 }))
    }
    function process(partition: number) {
      logs.log('input').append({ type: 'record' })
      const offset = logs.log('output', partition).commit(1n)
      return commit([{ topic: 'output', partition, offset }])
    }
    return { positions, marks, commit, process }
  }
  return { logs, group, subtopology, start }
}

it('continues after restores that have lost nothing, and commits in each new history', async () => {
  const { logs, start } = application()
  await (await start()).process(0)
  expect((await start()).marks.needsCommit).toBe(false)
  for (const partition of [1, 0]) {
    logs.restore()
    const { marks, process } = await start()
    expect(marks.needsCommit).toBe(true)
    await process(partition)
  }
})

it.each([
  ['input:0', 'input:0 was read up to offset 1, but restored only up to offset 0'],
  ['output:1', 'output:1 was written up to offset 1, but restored only up to offset 0'],
])('stops if %s was restored to an earlier point, until it is reset', async (name, mismatch) => {
  const { logs, group, start } = application()
  await (await start()).process(1)
  logs.restore({ [name]: 0 })
  await expect(start()).rejects.toThrow(
    `Application app cannot continue after the restore of the cluster: ${mismatch}. To process its input again, stop it and run: naru streams reset app`,
  )
  group.offsets = group.offsets.map((offset) => ({ ...offset, offset: 0n, metadata: '' }))
  await start()
})

it.each([true, false])(
  'stops at the loss of the offset of its first write only if exactly-once is %s',
  async (isExactlyOnce) => {
    const { logs, group, start } = application({ isExactlyOnce })
    const task = await start()
    await task.commit()
    const { offsets } = group
    await task.process(1)
    group.offsets = offsets
    logs.restore()
    if (isExactlyOnce) await expect(start()).rejects.toThrow('output:1 was written up to offset 0')
    else await start()
  },
)

it('takes the output as it is with the offsets of an earlier version', async () => {
  const { logs, group, start } = application()
  logs.log('output').commit(1n)
  logs.restore()
  group.offsets = [
    { topic: 'input', partition: 0, offset: 0n, leaderEpoch: -1, metadata: 'naru1 5' },
  ]
  await (await start()).commit()
  logs.restore()
  await start()
})

it('continues without a repartition topic that it had drained', async () => {
  const { logs, group, start } = application({ isRepartitioned: true })
  await (await start()).process(0)
  logs.restore({ 'input:0': 0 })
  await expect(start()).rejects.toThrow('input:0 was read up to offset 1')
  group.offsets = group.offsets.map((offset) => ({ ...offset, offset: 0n }))
  await start()
})

it('keeps its metadata within the limit, and then stops after any restore', async () => {
  const { logs, group, start } = application({ outputs: 1000 })
  await (await start()).process(0)
  await (await start()).process(0)
  expect(group.offsets).toMatchObject([{ metadata: 'naru1 5 unmarked=0' }])
  logs.restore()
  await expect(start()).rejects.toThrow('has written to too many partitions')
})

it.each([true, false])(
  'marks its output again after a passing overflow, if exactly-once is %s',
  async (isExactlyOnce) => {
    const { logs, group, start } = application({ isExactlyOnce })
    const task = await start()
    await task.commit([], 'x'.repeat(4080))
    await task.process(1)
    expect(group.offsets).toMatchObject([{ metadata: 'naru1 5 unmarked=0' }])
    await (await start()).commit()
    logs.restore()
    await start()
    logs.restore({ 'output:1': 0 })
    await expect(start()).rejects.toThrow('output:1 was written up to offset 2')
  },
)

it('recovers without marks if the brokers accept less metadata', async () => {
  const { group, start } = application()
  const error = brokerError(kafkaErrors.OFFSET_METADATA_TOO_LARGE, 'commit offsets')
  const first = await start()
  await first.commit()
  expect(isRecoverable(first.positions.diagnose(error))).toBe(true)
  const second = await start()
  await second.commit()
  expect(group.offsets).toMatchObject([{ metadata: 'naru1 5 unmarked=0' }])
  expect(second.positions.diagnose(error)).toBe(error)
})

it.each([false, true])(
  'keeps the marks of a topic that it does not name only if dynamic routing is %s',
  async (isDynamic) => {
    const { logs, group, subtopology, start } = application()
    await (await start()).process(0)
    subtopology.sinkTopics = []
    if (isDynamic) subtopology.nodes.push({ kind: 'sink', topic: () => 'output' })
    const task = await start()
    expect(task.marks.needsCommit).toBe(!isDynamic)
    const { offsets } = group
    await task.commit()
    expect(group.offsets[0]?.metadata.includes('output')).toBe(isDynamic)
    group.offsets = offsets
    logs.restore({ 'output:0': 0 })
    if (isDynamic) await expect(start()).rejects.toThrow('output:0 was written')
    else await start()
  },
)

it('stops if its state was restored without any offset', async () => {
  const { logs, subtopology, start } = application()
  subtopology.stores.push({ topic: 'changelog', changelogConfig: {} })
  logs.log('changelog').commit(1n)
  await start()
  expect(logs.reads).toBe(0)
  logs.restore()
  await expect(start()).rejects.toThrow(
    /changelog:0 was restored, but its task has no offsets.* naru streams reset app$/,
  )
  logs.restore({ 'changelog:0': 0 })
  logs.log('changelog').commit(1n)
  await start()
})
