import { relaunchWithFlags, throughputFlags } from '@naru/runtime/v8-flags'

relaunchWithFlags(throughputFlags)

// Imported late, so that a relaunch does not load them twice.
const { runProgram } = await import('@naru/cli-kit/program')
const { program } = await import('./program.ts')
await runProgram(program(), process.argv.slice(2))
