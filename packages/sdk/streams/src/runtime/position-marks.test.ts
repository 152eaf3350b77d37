import { silentLogger } from '@naru/base'
import type { CommittedOffset } from '@naru/client'
import { HistoryGuard, type LogOffset } from '@naru/client/internal'
import { RestorableLogs } from '@naru/fakes'
import { expect, it } from 'vitest'
import type { Deployment, TaskSpec } from './deployment.ts'
import { PositionMarks } from './position-marks.ts'

/** One task, which reads `input` and writes `output`, whose group has its offset in `committed`. */
function application({ outputs = 2, isRepartitioned = false, isExactlyOnce = true } = {}) {
  const logs = new RestorableLogs({ input: 1, output: outputs })
  const input = { topic: 'input', partition: 0 }
  const subtopology = { sinkTopics: ['output'], stores: [] }
  const task = { partition: 0, inputs: [input], subtopology } as unknown as TaskSpec
  const plan = { repartitionTopics: new Map(isRepartitioned ? [['input', 1]] : []) }
  const deployment = { plan, tasks: [task] } as unknown as Deployment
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
    async function commit(written: LogOffset[] = []) {
      const offsets = [{ ...input, offset: logs.log('input').endOffset, metadata: 'naru1 5' }]
      const attached = await positions.attach([{ marks, offsets }], written)
      group.offsets = attached.map((offset) => ({ ...offset, leaderEpoch: -1 }))
    }
    function process(partition: number) {
      logs.log('input').append({ type: 'record' })
      const offset = logs.log('output', partition).commit(1n)
      return commit([{ topic: 'output', partition, offset }])
    }
    return { marks, commit, process }
  }
  return { logs, group, start }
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
