/** `npm run faults`: injects faults into a real cluster and exits with 1 on any anomaly. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { mutatedBroker } from '../support/mutated-broker.ts'
import { hasStandaloneConsumer } from './clients/clients.ts'
import { runFaults } from './fault-run.ts'

const usage =
  "npm run faults -- [--minutes 5] [--seed 1] [--groups] [--without 'RULE of docs/internals/MUTATIONS.md']"

/** With `--groups`, killing the coordinator is the only broker fault. */
const coordinatorKillIntervalMs = 10_000

interface Options {
  readonly minutes: number
  readonly seed: number
  readonly isGroupMode: boolean
  readonly entryPoint: readonly string[] | undefined
}

/** Returns undefined for `--help`. */
function readOptions(): Options | undefined {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '5' },
      seed: { type: 'string', default: '1' },
      groups: { type: 'boolean', default: false },
      without: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  if (values.help) return undefined
  const [minutes, seed] = [Number(values.minutes), Number(values.seed)]
  if (!(minutes > 0)) throw new Error(`--minutes must be a number > 0, got ${values.minutes}`)
  if (!Number.isSafeInteger(seed) || seed < 0)
    throw new Error(`--seed must be an integer >= 0, got ${values.seed}`)
  const { without, groups: isGroupMode } = values
  const entryPoint = without === undefined ? undefined : mutatedBroker(without)
  return { minutes, seed, isGroupMode, entryPoint }
}

async function main({ minutes, seed, isGroupMode, entryPoint }: Options): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), 'naru-faults-'))
  console.log(`seed ${seed}, ${minutes} minutes, history and logs in ${directory}`)
  const startMs = performance.now()
  const seconds = () => (performance.now() - startMs) / 1_000
  const { stats, acknowledged, maxConsumeGapMs, findings } = await runFaults({
    seed,
    directory,
    // The full schedule would disrupt a group's coordinator much less often.
    ...(isGroupMode ? { faults: ['kill coordinator'], intervalMs: coordinatorKillIntervalMs } : {}),
    entryPoint,
    isDone: () => seconds() >= 60 * minutes,
    log: (line) => console.log(`${seconds().toFixed(1).padStart(7)} s  ${line}`),
  })
  console.log('\nfault, injections, acknowledged records, max ack gap in ms')
  for (const [fault, { injections, acknowledged, maxAckGapMs }] of stats) {
    console.log(`${fault}, ${injections}, ${acknowledged}, ${maxAckGapMs}`)
  }
  console.log(`longest consumption gap of any group on any partition: ${maxConsumeGapMs} ms`)
  console.log(`${acknowledged} acknowledged records, ${findings === '' ? 'no errors' : 'errors:'}`)
  if (findings === '') rmSync(directory, { recursive: true })
  else console.log(findings)
  return findings === ''
}

let options: Options | undefined
try {
  options = readOptions()
  if (options !== undefined && !hasStandaloneConsumer()) {
    throw new Error('No standalone consumer is available: install kcat, or Java and Maven')
  }
} catch (error) {
  console.error(`${error instanceof Error ? error.message : error}\n${usage}`)
  process.exit(2)
}
if (options === undefined) {
  console.log(`usage: ${usage}`)
  process.exit()
}
// Exit handlers kill subprocesses and unmount disks; an unhandled signal would skip them.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
process.exitCode = (await main(options)) ? 0 : 1
