/**
 * The package `naru` has the code of every feature, but not the large third-party packages that
 * some of them need. `importer` is the URL of the module that imports the feature's package.
 */
import { existsSync, readFileSync } from 'node:fs'
import { findPackageJSON } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { shellWord } from '@naru/base'

const ownPackages = /[/\\]node_modules[/\\]naru[/\\]lib[/\\]node_modules[/\\].*/

/** Returns the missing dependencies of `name` and of the `@naru` packages that it needs. */
export function missingDependencies(name: string, importer: string): string[] {
  const missing = new Set<string>()
  const manifests = new Set([manifestOf(name, importer)].filter((path) => path !== undefined))
  for (const path of manifests) {
    const { dependencies = {} } = JSON.parse(readFileSync(path, 'utf8'))
    for (const [dependency, version] of Object.entries<string>(dependencies)) {
      const found = manifestOf(dependency, path)
      if (found === undefined) missing.add(`${dependency}@${version}`)
      else if (dependency.startsWith('@naru/')) manifests.add(found)
    }
  }
  return [...missing].sort()
}

/**
 * Returns the result of `load`, which imports the package `name`. If that or a dependency is
 * missing, throws the result of `toError`, which gets the remedy.
 */
export async function importOptional<T>(
  { name, importer }: { readonly name: string; readonly importer: string },
  load: () => Promise<T>,
  toError: (remedy: string) => Error,
): Promise<T> {
  const failure = () => toError(remedyOf(name, importer))
  // The import alone would not show a dependency that is loaded later, or by a thread.
  if (missingDependencies(name, importer).length > 0) throw failure()
  return load().catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'ERR_MODULE_NOT_FOUND' ? failure() : error
  })
}

function remedyOf(name: string, importer: string): string {
  const manifest = manifestOf(name, importer) ?? ''
  // Not `npm install NAME`: a package of that name in the registry is not ours.
  if (!ownPackages.test(manifest))
    return `Add ${name} to the project that has @naru/cli (docs/reference/PACKAGES.md)`
  const directory = manifest.replace(ownPackages, '')
  const packages = missingDependencies(name, importer).join(' ')
  if (existsSync(join(directory, 'package.json')))
    return `Run: npm install --prefix ${shellWord(directory)} ${packages}`
  // npm keeps global packages in PREFIX/lib, which has no manifest.
  if (basename(directory) === 'lib')
    return `Run: npm install --global --prefix ${shellWord(dirname(directory))} ${packages}`
  return `Add these packages to the project that has naru: ${packages}`
}

function manifestOf(name: string, importer: string): string | undefined {
  try {
    return findPackageJSON(name, importer)
  } catch {
    return undefined
  }
}
