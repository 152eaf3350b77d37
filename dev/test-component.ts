// Usage: npm run test:component -- NAME [VITEST OPTION...]
// Runs a folder of test/ and the unit tests of its packages.
import { join } from 'node:path'
import { components } from '../test/components.ts'

const [name = '', ...options] = process.argv.slice(2)
if (!Object.hasOwn(components, name)) {
  console.error(`component must be one of ${Object.keys(components).join(', ')}, got '${name}'`)
  process.exit(2)
}
const root = join(import.meta.dirname, '..')
const packages = components[name]?.packages.map((path) => `packages/${path}`) ?? []
const filters = [`test/${name}`, ...packages].map((path) => join(root, path, '/'))
const vitest = join(root, 'node_modules/.bin/vitest')
process.execve?.(process.execPath, [process.execPath, vitest, 'run', ...filters, ...options])
