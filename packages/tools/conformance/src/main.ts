import { resolve } from 'node:path'
import { runSuite, type Suite } from './runner.ts'
import { schemaSuite } from './schema-suite.ts'

const suites = new Map<string, Suite>([['schema', schemaSuite]])

const [name = '', directory] = process.argv.slice(2)
const suite = suites.get(name)
if (suite === undefined || directory === undefined) {
  process.stderr.write(`Usage: npm run conformance -- ${[...suites.keys()].join('|')} DIR\n`)
  process.exitCode = 2
} else {
  // npm runs scripts in the project root.
  const path = resolve(process.env['INIT_CWD'] ?? '', directory)
  process.exitCode = await runSuite(suite, path, (line) => process.stdout.write(`${line}\n`))
}
