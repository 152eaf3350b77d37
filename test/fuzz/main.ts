/** `npm run fuzz`: exits with 1 if the fuzzer finds a failure. */
import { parseArgs } from 'node:util'
import { type FuzzOptions, fuzz } from './fuzz.ts'

const usage = 'usage: npm run fuzz -- [--requests 100000] [--seed 1] [--brokers 1] [--only REGEX]'
const progressIntervalSeconds = 10

function readOptions(): FuzzOptions {
  const { values } = parseArgs({
    options: {
      requests: { type: 'string', default: '100000' },
      seed: { type: 'string', default: '1' },
      brokers: { type: 'string', default: '1' },
      only: { type: 'string', default: '' },
      help: { type: 'boolean', short: 'h' },
    },
  })
  if (values.help) {
    console.log(usage)
    process.exit()
  }
  const integer = (name: 'requests' | 'seed' | 'brokers', min: number) => {
    const value = Number(values[name])
    if (Number.isSafeInteger(value) && value >= min) return value
    throw new Error(`--${name} must be an integer >= ${min}, got ${values[name]}`)
  }
  return {
    requests: integer('requests', 1),
    seed: integer('seed', 0),
    brokers: integer('brokers', 1),
    only: new RegExp(values.only),
  }
}

let options: FuzzOptions
try {
  options = readOptions()
} catch (error) {
  console.error(`${error instanceof Error ? error.message : error}\n${usage}`)
  process.exit(2)
}
// Brokers are killed by exit handlers, which a signal alone would skip.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const seconds = () => Math.round(process.uptime())
let nextProgress = progressIntervalSeconds
const report = await fuzz({
  ...options,
  onProgress({ requests, failures }) {
    if (seconds() < nextProgress) return
    nextProgress = seconds() + progressIntervalSeconds
    console.log(`${seconds()} s: ${requests} requests, ${failures.size} failures`)
  },
})
const { requests, failures } = report
console.log(report.table())
for (const failure of failures.values()) console.log(`\nFAILED ${failure}`)
console.log(
  `\nseed ${options.seed}: ${requests} requests in ${seconds()} s, ${failures.size} failures`,
)
process.exitCode = failures.size === 0 ? 0 : 1
