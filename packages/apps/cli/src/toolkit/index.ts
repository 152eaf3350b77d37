/** The parts of the CLI that the repository's tools build on. Not a stable API. */

export { type CommandLoader, defineClientCommand, defineCommand } from '../program/command-views.ts'
export { duration, integer, integerList, keyValue } from '../program/options.ts'
export { createProgram, runProgram } from '../program/run-program.ts'
