import { type Format, printHint } from '@naru/cli-kit'
import {
  type FailoverTarget,
  NumberedLoad,
  perSecond,
  runDemo,
  runFailoverRound,
  stallAfter,
  waitFor,
} from '@naru/demo'
import { executable } from './executable.ts'
import type { StallStats } from './stall-report.ts'

export interface KillOptions {
  readonly rounds: number
  readonly target: FailoverTarget
  readonly format: Format
}

/** Starts a cluster, kills brokers in each round and measures the write stalls. */
export async function measureKillStalls(options: KillOptions): Promise<StallStats[]> {
  const { rounds, target, format } = options
  const durationsMs = { steady: [] as number[], awaited: [] as number[] }
  const failed = { steady: 0, awaited: 0 }
  await runDemo({ executable, format, temporary: true }, {}, async (context) => {
    const { client, topic, load } = context
    const awaited = new NumberedLoad(client.producer(), { topic, perSecond, isAwaited: true })
    try {
      for (let round = 1; round <= rounds; round++) {
        printHint(`round ${round} of ${rounds}`)
        const before = awaited.acknowledged.length
        let killedAtMs = Number.POSITIVE_INFINITY
        const { stallMs } = await runFailoverRound(
          context,
          { round, target, fault: 'kill' },
          () => {
            killedAtMs = Date.now()
          },
        )
        const stall = await waitFor('an acknowledgement for the synchronous producer', () =>
          stallAfter(killedAtMs, awaited.since(before)),
        )
        durationsMs.steady.push(stallMs)
        durationsMs.awaited.push(stall.durationMs)
      }
    } finally {
      awaited.end()
    }
    await awaited.flush()
    failed.steady = load.failures.length
    failed.awaited = awaited.failures.length
  })
  return (['steady', 'awaited'] as const).map((name) => {
    return { load: name, durationsMs: durationsMs[name], failed: failed[name] }
  })
}
