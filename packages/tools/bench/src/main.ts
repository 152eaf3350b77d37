import { runProgram } from '@naru/cli/toolkit'
import { program } from './program.ts'

await runProgram(program(), process.argv.slice(2))
