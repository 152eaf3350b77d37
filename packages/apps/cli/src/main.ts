import { parseArgs } from 'node:util'
import { relaunchWithFlags, throughputFlags } from '@naru/platform/v8-flags'

const { positionals } = parseArgs({ options: { color: { type: 'string' } }, strict: false })
if (positionals[0] === 'start') relaunchWithFlags(throughputFlags)

// Imported late, so that a relaunch does not load them twice.
const { program } = await import('./program/program.ts')
const { runProgram } = await import('./program/run-program.ts')
await runProgram(program(), process.argv.slice(2))
