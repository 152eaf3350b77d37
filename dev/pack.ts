// Usage: npm run pack -- [--destination DIRECTORY] [PACKAGE...]
// Writes a tarball for each package: by default for all released packages, to dist/.
import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildPackages, releasedPackages, workspaceNamed } from './release.ts'

const { values, positionals: names } = parseArgs({
  options: { destination: { type: 'string' } },
  allowPositionals: true,
})
const packages = names.length > 0 ? names.map(workspaceNamed) : releasedPackages()
const dist = join(import.meta.dirname, '../dist')
const destination = resolve(process.env['INIT_CWD'] ?? '.', values.destination ?? dist)

using staging = mkdtempDisposableSync(join(tmpdir(), 'naru-pack-'))
const directories = buildPackages(packages, staging.path)
mkdirSync(destination, { recursive: true })
if (destination === dist && names.length === 0) {
  // Tarballs of an earlier version would also match `npm install dist/*.tgz`.
  for (const file of globSync('naru-*.tgz', { cwd: dist })) rmSync(join(dist, file))
}
const flags = ['--loglevel=error', `--pack-destination=${destination}`]
execFileSync('npm', ['pack', ...flags, ...directories], { cwd: staging.path, stdio: 'inherit' })
