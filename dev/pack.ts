// Usage: npm run pack -- [--destination DIRECTORY] [PACKAGE...]
// Writes a tarball for each package, to dist/ by default. Without names, it packs all packages,
// and puts the optional ones into the subdirectory optional/.
import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildPackages, optionalPackages, releasedPackages, workspaceNamed } from './release.ts'

const { values, positionals: names } = parseArgs({
  options: { destination: { type: 'string' } },
  allowPositionals: true,
})
const packages = names.length > 0 ? names.map(workspaceNamed) : releasedPackages()
const optional = names.length > 0 ? [] : optionalPackages()
const dist = join(import.meta.dirname, '../dist')
const destination = resolve(process.env['INIT_CWD'] ?? '.', values.destination ?? dist)

using staging = mkdtempDisposableSync(join(tmpdir(), 'naru-pack-'))
const directories = await buildPackages([...packages, ...optional], staging.path)
if (destination === dist && names.length === 0) {
  // Tarballs of an earlier version would also match `npm install dist/*.tgz`.
  for (const file of globSync('**/naru-*.tgz', { cwd: dist })) rmSync(join(dist, file))
}
pack(directories.slice(0, packages.length), destination)
if (optional.length > 0) pack(directories.slice(packages.length), join(destination, 'optional'))

function pack(sources: readonly string[], target: string): void {
  mkdirSync(target, { recursive: true })
  const flags = ['--loglevel=error', `--pack-destination=${target}`]
  execFileSync('npm', ['pack', ...flags, ...sources], { cwd: staging.path, stdio: 'inherit' })
}
