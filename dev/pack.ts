// Usage: npm run pack -- [--destination DIRECTORY] [PACKAGE...]
// Writes a tarball for each package, to dist/ by default. Without names, it packs all packages,
// and puts the optional ones into the subdirectory optional/.
import { globSync, mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildPackages, pack, packAll } from './release/build.ts'
import { planTarballs } from './release/tarballs.ts'
import { readWorkspaces, root } from './release/workspaces.ts'

const { values, positionals: names } = parseArgs({
  options: { destination: { type: 'string' } },
  allowPositionals: true,
})
const dist = join(root, 'dist')
const destination = resolve(process.env['INIT_CWD'] ?? '.', values.destination ?? dist)

const known = planTarballs(readWorkspaces()).map(({ name }) => name)
for (const name of names.filter((entry) => !known.includes(entry))) {
  console.error(`${name} has no tarball of its own. Expected one of: ${known.sort().join(', ')}`)
  process.exit(2)
}

using staging = mkdtempDisposableSync(join(tmpdir(), 'naru-pack-'))
const packages = await buildPackages(staging.path, names)
if (names.length > 0) {
  pack(packages, destination)
} else {
  // Tarballs of an earlier version would also match `npm install dist/*.tgz`.
  const stale = destination === dist ? globSync('{.,optional}/naru-*.tgz', { cwd: dist }) : []
  for (const file of stale) rmSync(join(dist, file))
  packAll(packages, destination)
}
console.log(`Wrote ${packages.length} tarballs to ${destination}`)
