/**
 * `node test/sql/upgrade/main.ts CHECKOUT` stops generated queries of the release in CHECKOUT,
 * continues them with this one, and exits with 1 if a result differs from DuckDB's. CHECKOUT has
 * commit 3ba5e85d3 or a later one, and its installed dependencies.
 *
 * With `--record`, it writes the recordings of that release for `upgrade.test.ts` instead.
 * With `--retired`, it takes only states of 3ba5e85d3 with records in a topic that later releases
 * do not create.
 */
import { parseArgs } from 'node:util'
import { BatchEngine } from '../differential/batch-engine.ts'
import { continueGenerated, type GeneratedRecording, recordGenerated } from './generated.ts'
import { Recorder } from './recorder.ts'
import { writeRecordings } from './recording.ts'
import { recordScenario } from './scenario-runs.ts'
import { applications, scriptsOf } from './scenarios.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    queries: { type: 'string' },
    seed: { type: 'string', default: '1' },
    record: { type: 'boolean', default: false },
    retired: { type: 'boolean', default: false },
  },
})
const [count, firstSeed] = [
  Number(values.queries ?? (values.record ? 20 : 200)),
  Number(values.seed),
]
if (positionals.length !== 1 || ![count, firstSeed].every(Number.isSafeInteger)) {
  console.error(
    'usage: node test/sql/upgrade/main.ts CHECKOUT [--queries N] [--seed 1] [--record] [--retired]',
  )
  process.exit(2)
}
const recorder = await Recorder.open(positionals[0]!)
const { release } = recorder
const outcomes: Record<string, number> = {}
const tally = (outcome: string) => (outcomes[outcome] = (outcomes[outcome] ?? 0) + 1)

async function* generate(): AsyncGenerator<GeneratedRecording> {
  using batch = await BatchEngine.open()
  let seed = firstSeed
  for (let found = 0; found < count; seed++) {
    const recording = await recordGenerated(recorder, batch, seed, values.retired)
    if (typeof recording === 'string') tally(recording)
    else {
      found++
      yield recording
    }
  }
  console.log(`${release}, seeds ${firstSeed} to ${seed - 1}`)
}

if (values.record && values.retired) {
  const recordings = []
  for (const title of Object.keys(applications).filter((it) => it.includes('aligned')))
    recordings.push(await recordScenario(recorder, title))
  writeRecordings(`${release}.aligned`, recordings)
  writeRecordings(`${release}.regrouped`, await Array.fromAsync(generate()))
} else if (values.record) {
  const recordings = []
  for (const [title, script] of Object.entries(scriptsOf(release)))
    recordings.push(await recordScenario(recorder, title, script))
  for (const title of Object.keys(applications))
    recordings.push(await recordScenario(recorder, title))
  writeRecordings(release, recordings)
  if (count > 0) writeRecordings(`${release}.generated`, await Array.fromAsync(generate()))
} else {
  for await (const recording of generate()) {
    const { problem } = await continueGenerated(recording, release).catch((error) => ({
      problem: String(error),
    }))
    recorder.reset()
    tally(problem === undefined ? 'passed' : 'failed')
    if (problem) console.log(`FAILED seed ${recording.seed}: ${problem}\n${recording.title}\n`)
  }
  console.log(outcomes)
  process.exitCode = outcomes['failed'] ? 1 : 0
}
