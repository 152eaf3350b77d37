export { type Check, runSuite, type Suite } from './runner.ts'
export { schemaSuite } from './schema-suite.ts'
