/** Assembles the application directories of the container images. */
import * as fs from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { brokerVariables, throughputFlags } from '../../packages/common/runtime/src/v8-flags.ts'
import type { BuiltPackage } from './build.ts'
import { directoryOf } from './linker.ts'
import { cli, closureOf } from './tarballs.ts'
import { isOwn, root, type Workspace } from './workspaces.ts'

interface Manifest {
  readonly name: string
  readonly version: string
  readonly libc?: readonly string[]
  readonly dependencies?: Record<string, string>
  readonly optionalDependencies?: Record<string, string>
  readonly peerDependencies?: Record<string, string>
  readonly peerDependenciesMeta?: Record<string, { readonly optional?: boolean }>
}

/** Where the third-party packages of an image come from. */
export interface Installation {
  /** A directory in which `npm ci` has run with the checkout's manifests. */
  readonly directory: string
  /** The architecture for which npm has chosen native code, named as in `process.arch`. */
  readonly cpu: string
}

const checkout: Installation = { directory: root, cpu: process.arch }

/** The workspaces that the development image lacks. deploy/dev/naru rejects their commands. */
const omittedFromDev = ['console', 'demo', 'mirror', 'rest-proxy', 'sql'].map(
  (name) => `@naru/${name}`,
)

/**
 * Writes the packages, their dependencies and the files of deploy/ to `target`. The dependencies
 * are copied from `installation`, so they have the versions of package-lock.json. Where npm has
 * installed one version twice, the second copy becomes a link.
 */
export function assembleImage(
  packages: readonly BuiltPackage[],
  target: string,
  installation = checkout,
): void {
  const { cpu } = installation
  for (const { name, directory } of packages) {
    copyPackage(directory, join(target, 'node_modules', name), cpu)
  }
  const copies = new Map<string, string>()
  for (const directory of dependenciesOf(packages, installation.directory)) {
    const { name, version } = manifestIn(directory)
    const destination = join(target, relative(installation.directory, directory))
    const copy = copies.get(`${name}@${version}`)
    if (copy === undefined) {
      copyPackage(directory, destination, cpu)
      copies.set(`${name}@${version}`, destination)
    } else {
      fs.mkdirSync(dirname(destination), { recursive: true })
      fs.symlinkSync(relative(dirname(destination), copy), destination)
    }
  }
  for (const file of fs.globSync('deploy/*.*', { cwd: root })) {
    fs.cpSync(join(root, file), join(target, file))
  }
  // The scripts in deploy/ are ES modules.
  fs.writeFileSync(join(target, 'package.json'), '{ "type": "module" }\n')
}

/**
 * Like `assembleImage`, for the development image: the broker, the schema registry and the client
 * commands. The command does not depend on connectors or optional packages, so these drop out too.
 */
export function assembleDevImage(
  packages: readonly BuiltPackage[],
  target: string,
  installation = checkout,
): void {
  const workspaces = packages.flatMap(({ members }) => members)
  const needed = closureOf(
    cli,
    workspaces.filter(({ name }) => !omittedFromDev.includes(name)),
  )
  const isKept = ({ name }: Workspace) => needed.has(name) && !omittedFromDev.includes(name)
  const tarballs = packages.filter(({ members }) => members.some(isKept))
  const reduced = tarballs.map((built) => ({ ...built, members: built.members.filter(isKept) }))
  assembleImage(reduced, target, installation)
  for (const tarball of tarballs) {
    for (const workspace of tarball.members.filter((member) => !isKept(member))) {
      const directory = directoryOf({ workspace, tarball })
      fs.rmSync(join(target, 'node_modules', tarball.name, directory), { recursive: true })
    }
  }
  // deploy/dev/kafka-tool sources this file.
  const exports = Object.entries(brokerVariables).map(
    ([name, value]) => `export ${name}="\${${name}-${value}}"\n`,
  )
  const flags = `flags='${throughputFlags.join(' ')}'\n`
  fs.writeFileSync(join(target, 'broker-flags'), [flags, ...exports].join(''))
}

/** The directories of the third-party packages in `base` that `packages` need at run time. */
function dependenciesOf(packages: readonly BuiltPackage[], base: string): Set<string> {
  const directories = new Set<string>()
  for (const { path, dependencies } of packages.flatMap(({ members }) => members)) {
    for (const name of Object.keys(dependencies).filter((entry) => !isOwn(entry))) {
      const directory = locate(name, join(base, path), base)
      if (directory !== join(base, 'node_modules', name)) {
        throw new Error(`${name} of ${path} must be in the root node_modules, got ${directory}`)
      }
      directories.add(directory)
    }
  }
  for (const directory of directories) {
    for (const name of runtimeDependencies(manifestIn(directory))) {
      // An optional dependency for another platform is not installed.
      const found = locate(name, directory, base)
      if (found !== undefined && runsOnGlibc(manifestIn(found))) directories.add(found)
    }
  }
  return directories
}

function runtimeDependencies(manifest: Manifest): string[] {
  const { dependencies, optionalDependencies, peerDependencies, peerDependenciesMeta } = manifest
  const peers = Object.keys(peerDependencies ?? {}).filter(
    (name) => !peerDependenciesMeta?.[name]?.optional,
  )
  return [...Object.keys({ ...dependencies, ...optionalDependencies }), ...peers].filter(
    (name) => !name.startsWith('@types/'),
  )
}

/** Some versions of npm install the native code for both C libraries, which doubles DuckDB. */
const runsOnGlibc = ({ libc }: Manifest) => libc?.includes('glibc') ?? true

/** Finds a package as Node does, but only within `base`. */
function locate(name: string, from: string, base: string): string | undefined {
  const directory = join(from, 'node_modules', name)
  if (fs.existsSync(join(directory, 'package.json'))) return directory
  return from === base ? undefined : locate(name, dirname(from), base)
}

const omittedDirectories = ['node_modules', 'test', 'docs', 'examples', 'benchmark', 'benchmarks']

/** Omits nested packages, tests, declarations, source maps, manuals and foreign native code. */
function copyPackage(source: string, destination: string, cpu: string): void {
  // Matches `linux-x64` and `darwin-x64+arm64`.
  const platform = new RegExp(`^${process.platform}-(.+\\+)?${cpu}\\b`)
  // Some packages have their license only in the README.
  const hasLicenseFile = fs.readdirSync(source).some((name) => /^licen[cs]e/i.test(name))
  const isNeeded = (path: string) =>
    !omittedDirectories.includes(relative(source, path)) &&
    !/\.d\.[cm]?ts$|\.(ts|js)\.map$|\.musl\.node$/.test(path) &&
    // The AWS SDK has a second build, which only bundlers load.
    !/[/]@(aws-sdk|smithy)[/][^/]+[/]dist-es$/.test(path) &&
    !(hasLicenseFile && /^(readme|changelog)\.md$/i.test(basename(path))) &&
    (basename(dirname(path)) !== 'prebuilds' || platform.test(basename(path)))
  fs.cpSync(source, destination, { recursive: true, filter: isNeeded })
}

function manifestIn(directory: string): Manifest {
  return JSON.parse(fs.readFileSync(join(directory, 'package.json'), 'utf8'))
}
