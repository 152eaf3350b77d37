/** `npm run faults:exactly-once -- [--minutes 10]`: exits with 1 unless the output is exact. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { hasJavaTools } from '../../support/java-tools.ts'
import { runExactlyOnce } from './exactly-once-run.ts'

const { values } = parseArgs({ options: { minutes: { type: 'string', default: '10' } } })
const minutes = Number(values.minutes)
if (!(minutes > 0)) throw new Error(`--minutes must be a number > 0, got ${values.minutes}`)
if (!hasJavaTools()) throw new Error('This run needs a JDK and Maven')
// Exit handlers kill subprocesses; an unhandled signal would skip them.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const directory = mkdtempSync(join(tmpdir(), 'naru-faults-'))
console.log(`${minutes} minutes, broker logs in ${directory}`)
const { kills, inputs, findings } = await runExactlyOnce({
  directory,
  durationMs: 60_000 * minutes,
  log: (line) => console.log(`${process.uptime().toFixed(1).padStart(7)} s  ${line}`),
})
console.log('kills:', kills)
console.log(`${inputs} input records: ${findings.join('; ') || 'both outputs are exact'}`)
if (findings.length === 0) rmSync(directory, { recursive: true })
else process.exitCode = 1
