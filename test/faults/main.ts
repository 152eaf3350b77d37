/** `npm run faults`: injects faults into a real cluster and exits with 1 on any anomaly. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { mutatedBroker } from '../support/mutated-broker.ts'
import { hasStandaloneConsumer } from './clients/clients.ts'
import { runFaults } from './fault-run.ts'
import { grayFaults, parseSteps } from './gray/gray-faults.ts'
import { type GrayOptions, missingRequirement, runInSandbox } from './gray/sandbox.ts'

const usage = `npm run faults -- [--minutes 5] [--seed 1] [--shards 1] [--controllers 0] [--groups] [--without 'RULE OF A MUTATION']
       npm run faults -- --gray all|FAULT[:controller],... [--seconds 30]
faults: ${Object.keys(grayFaults).join(', ')}`

/** With `--groups`, killing the coordinator is the only broker fault. */
const coordinatorKillIntervalMs = 10_000
/** The default memory budget of a host cannot be divided further. */
const maxShards = 16

interface Options {
  readonly minutes: number
  readonly seed: number
  readonly shards: number
  readonly isGroupMode: boolean
  readonly entryPoint: readonly string[] | undefined
  readonly controllers: number
}

/** Returns undefined for `--help`. */
function readOptions(): Options | GrayOptions | undefined {
  const { values, tokens } = parseArgs({
    tokens: true,
    options: {
      minutes: { type: 'string', default: '5' },
      seed: { type: 'string', default: '1' },
      shards: { type: 'string', default: '1' },
      groups: { type: 'boolean', default: false },
      without: { type: 'string' },
      controllers: { type: 'string', default: '0' },
      gray: { type: 'string' },
      seconds: { type: 'string', default: '30' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  if (values.help) return undefined
  const isGray = values.gray !== undefined
  for (const token of tokens) {
    if (token.kind === 'option' && ['gray', 'seconds'].includes(token.name) !== isGray)
      throw new Error(`${token.rawName} ${isGray ? 'cannot be combined with' : 'requires'} --gray`)
  }
  if (values.gray !== undefined) {
    const seconds = Number(values.seconds)
    if (!(seconds >= 0)) throw new Error(`--seconds must be a number >= 0, got ${values.seconds}`)
    return { steps: parseSteps(values.gray), seconds }
  }
  const [minutes, seed] = [Number(values.minutes), Number(values.seed)]
  if (!(minutes > 0)) throw new Error(`--minutes must be a number > 0, got ${values.minutes}`)
  if (!Number.isSafeInteger(seed) || seed < 0)
    throw new Error(`--seed must be an integer >= 0, got ${values.seed}`)
  const controllers = Number(values.controllers)
  if (![0, 1, 3, 5].includes(controllers))
    throw new Error(`--controllers must be 0, 1, 3 or 5, got ${values.controllers}`)
  const { without, groups: isGroupMode } = values
  const shards = Number(values.shards)
  if (!Number.isInteger(shards) || shards < 1 || shards > maxShards)
    throw new Error(`--shards must be an integer from 1 to ${maxShards}, got ${values.shards}`)
  if (shards > 1 && without !== undefined) throw new Error('--without requires --shards 1')
  const entryPoint = without === undefined ? undefined : mutatedBroker(without)
  return { minutes, seed, shards, isGroupMode, entryPoint, controllers }
}

async function main({ minutes, isGroupMode, ...run }: Options): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), 'naru-faults-'))
  console.log(`seed ${run.seed}, ${minutes} minutes, operations and logs in ${directory}`)
  const startMs = performance.now()
  const seconds = () => (performance.now() - startMs) / 1_000
  const { stats, acknowledged, maxConsumeGapMs, findings } = await runFaults({
    ...run,
    directory,
    // The full schedule would disrupt a group's coordinator much less often.
    ...(isGroupMode ? { faults: ['kill coordinator'], intervalMs: coordinatorKillIntervalMs } : {}),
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

let options: Options | GrayOptions | undefined
try {
  options = readOptions()
  if (options !== undefined && 'steps' in options) {
    const missing = await missingRequirement(options.steps)
    if (missing !== undefined) throw new Error(`--gray needs ${missing}`)
  } else if (options !== undefined && !hasStandaloneConsumer()) {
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
const hasPassed = await ('steps' in options ? runInSandbox(options, console.log) : main(options))
process.exitCode = hasPassed ? 0 : 1
