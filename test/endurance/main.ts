/** `npm run endurance`: exits with 1 if a record is lost, or if a broker does not level off. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { type Hosts, retentionMs } from './deployment.ts'
import { runEndurance } from './endurance.ts'
import { levelsOf } from './levels.ts'

const usage = `usage: npm run endurance -- [--minutes 120] [--fault-seconds 210] [--host 'ADDRESS COMMAND']...
Give --host four times, for three brokers and the source of the mirrors. COMMAND runs a program on
that host, as nsenter does. By default, everything runs on the loopback address.`
const hostCount = 4
/** The warm-up, which is a quarter of the run, must outlast the retention by a margin. */
const minLevellingMs = 4 * 1.5 * retentionMs

function readOptions() {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '120' },
      'fault-seconds': { type: 'string', default: '210' },
      host: { type: 'string', multiple: true, default: Array(hostCount).fill('127.0.0.1') },
      help: { type: 'boolean', short: 'h' },
    },
  })
  if (values.help) {
    console.log(usage)
    process.exit()
  }
  const positive = (name: 'minutes' | 'fault-seconds') => {
    if (Number(values[name]) > 0) return Number(values[name])
    throw new Error(`--${name} must be a number > 0, got ${values[name]}`)
  }
  if (values.host.length !== hostCount)
    throw new Error(`--host must be given ${hostCount} times, got ${values.host.length}`)
  const hosts: Hosts = values.host.map((text: string) => {
    const [address = '', ...wrapper] = text.trim().split(/\s+/)
    return { address, wrapper }
  })
  return {
    hosts,
    durationMs: Math.ceil(60_000 * positive('minutes')),
    faultIntervalMs: 1000 * positive('fault-seconds'),
  }
}

let options: ReturnType<typeof readOptions>
try {
  options = readOptions()
} catch (error) {
  console.error(`${error instanceof Error ? error.message : error}\n${usage}`)
  process.exit(2)
}
const log = (line: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${line}`)
const directory = mkdtempSync(join(tmpdir(), 'naru-endurance-'))
log(`Data and logs: ${directory}`)
const { violations, samples } = await runEndurance({ ...options, directory, log })

const failures = [...violations]
if (options.durationMs < minLevellingMs) {
  log(`Levels are checked only in a run of at least ${minLevellingMs / 60_000} minutes`)
} else {
  const percent = (fraction: number) => `${(100 * fraction).toFixed(1)}%`
  for (const { measure, quarters, growth, maxGrowth, isLevel } of levelsOf(samples)) {
    const verdict = `${measure} grew by ${percent(growth)}; the limit is ${percent(maxGrowth)}`
    log(`${verdict}. Quarters: ${quarters.map((value) => value.toFixed(2)).join(', ')}`)
    if (!isLevel) failures.push(verdict)
  }
}
for (const failure of failures) log(`FAILED ${failure}`)
if (failures.length === 0) log('Passed')
process.exit(failures.length === 0 ? 0 : 1)
