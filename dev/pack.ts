// Usage: npm run pack -- [--destination DIRECTORY] [PACKAGE...]
// Writes a tarball for each package, to dist/ by default. Without names, it packs `naru` and each
// of its parts, and puts the optional parts into the subdirectory optional/.
import { globSync, mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildPackages, pack, packAll } from './release/build.ts'
import { packProduct } from './release/product.ts'
import { planTarballs } from './release/tarballs.ts'
import { readWorkspaces, root } from './release/workspaces.ts'

const { values, positionals: names } = parseArgs({
  options: { destination: { type: 'string' } },
  allowPositionals: true,
})
const dist = join(root, 'dist')
const destination = resolve(process.env['INIT_CWD'] ?? '.', values.destination ?? dist)

const product = 'naru'
const known = [product, ...planTarballs(readWorkspaces()).map(({ name }) => name)]
for (const name of names.filter((entry) => !known.includes(entry))) {
  console.error(`${name} has no tarball of its own. Expected one of: ${known.sort().join(', ')}`)
  process.exit(2)
}

using staging = mkdtempDisposableSync(join(tmpdir(), 'naru-pack-'))
const hasProduct = names.length === 0 || names.includes(product)
const packages = await buildPackages(staging.path, hasProduct ? [] : names)
if (names.length === 0) {
  // Tarballs of an earlier version would also match `npm install dist/*.tgz`.
  const stale = destination === dist ? globSync('{.,optional}/naru-*.tgz', { cwd: dist }) : []
  for (const file of stale) rmSync(join(dist, file))
  packAll(packages, destination)
}
const named = packages.filter(({ name }) => names.includes(name))
if (named.length > 0) pack(named, destination)
if (hasProduct) packProduct(packages, destination)
console.log(`Wrote ${names.length > 0 ? names.join(', ') : 'all tarballs'} to ${destination}`)
