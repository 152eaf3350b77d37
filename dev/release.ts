/** Builds installable packages in a staging directory. Never writes to the checkout. */
import { execFileSync } from 'node:child_process'
import { cpSync, globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { buildUi } from '../packages/apps/console/src/assets/ui-build.ts'

const root = join(import.meta.dirname, '..')
const publicPackages = [
  '@naru/cli',
  '@naru/client',
  '@naru/connect-api',
  // The file connector has no dependencies of its own, and `naru demo pipeline` uses it.
  '@naru/connector-file',
  '@naru/data',
  '@naru/serdes',
  '@naru/streams',
  '@naru/testing',
]

interface Manifest {
  readonly name: string
  readonly version: string
  readonly description?: string
  readonly license?: string
  readonly exports?: string | Record<string, string>
  readonly bin?: Record<string, string>
  readonly scripts?: Record<string, string>
  readonly dependencies?: Record<string, string>
}

export interface Workspace extends Manifest {
  /** Relative to the repository root. */
  readonly path: string
}

const workspaces = new Map(
  globSync('packages/*/*/package.json', { cwd: root }).map((file): [string, Workspace] => {
    const manifest: Manifest = JSON.parse(readFileSync(join(root, file), 'utf8'))
    return [manifest.name, { ...manifest, path: dirname(file) }]
  }),
)

export function workspaceNamed(name: string): Workspace {
  const workspace = workspaces.get(name)
  if (workspace === undefined) throw new Error(`Expected the name of a workspace, got ${name}`)
  return workspace
}

/** The public packages and all workspaces that they depend on. */
export function releasedPackages(): Workspace[] {
  return withDependencies(publicPackages)
}

/** The packages with large dependencies, and the workspaces that only they depend on. */
export function optionalPackages(): Workspace[] {
  const names = [...workspaces.values()]
    .filter(
      ({ name, path }) => name === '@naru/sql-batch' || path.startsWith('packages/connectors/'),
    )
    .map(({ name }) => name)
  const released = releasedPackages()
  return withDependencies(names).filter((workspace) => !released.includes(workspace))
}

function withDependencies(names: readonly string[]): Workspace[] {
  const released = new Set(names.map(workspaceNamed))
  for (const { dependencies = {} } of released) {
    for (const name of Object.keys(dependencies)) {
      if (name.startsWith('@naru/')) released.add(workspaceNamed(name))
    }
  }
  return [...released]
}

/** Returns the package directories. They mirror the sources, so relative paths stay valid. */
export async function buildPackages(
  packages: readonly Workspace[],
  staging: string,
): Promise<string[]> {
  // The compiler may skip a module that it first reaches through a workspace link in node_modules,
  // so every module has to be a root file.
  const modules = tsc(packages.flatMap(entryPointsOf), staging, ['--listFilesOnly'])
    .split('\n')
    .filter((file) => packages.some(({ path }) => file.startsWith(join(root, path, '/'))))
  tsc(modules, staging)
  const webConsole = packages.find(({ name }) => name === '@naru/console')
  if (webConsole !== undefined) await buildUi(join(staging, webConsole.path, 'public'))
  return packages.map((workspace) => {
    const directory = join(staging, workspace.path)
    cpSync(join(root, workspace.path, 'README.md'), join(directory, 'README.md'))
    if (workspace.name === '@naru/proto') {
      const filter = (path: string) => !path.endsWith('released.binpb')
      cpSync(join(root, 'proto'), join(directory, 'proto'), { recursive: true, filter })
    }
    writeJson(join(directory, 'package.json'), releaseManifest(workspace, readdirSync(directory)))
    return directory
  })
}

/**
 * The files that a build starts from. Only modules reachable from them are emitted, which leaves
 * out tests and their helpers.
 */
function entryPointsOf(workspace: Workspace): string[] {
  const cwd = join(root, workspace.path)
  return [
    ...Object.values(exportsOf(workspace)),
    ...Object.values(workspace.bin ?? {}),
    // Worker threads are loaded by URL, which the compiler cannot follow.
    ...globSync('src/**/*-worker.ts', { cwd }),
  ].map((file) => join(cwd, file))
}

function tsc(files: readonly string[], outDir: string, flags: readonly string[] = []): string {
  writeJson(join(outDir, 'tsconfig.json'), {
    extends: join(root, 'tsconfig.json'),
    files,
    include: [],
    compilerOptions: {
      rootDir: root,
      outDir,
      typeRoots: [join(root, 'node_modules/@types')],
      allowJs: true,
      // Type checking is left to `npm run check`.
      noCheck: true,
      noEmit: false,
      rewriteRelativeImportExtensions: true,
    },
  })
  const program = join(root, 'node_modules/.bin/tsc')
  return execFileSync(program, ['--project', outDir, ...flags], { encoding: 'utf8' })
}

function releaseManifest(workspace: Workspace, files: readonly string[]): object {
  const { name, version, description, license, bin, dependencies = {} } = workspace
  const exports = Object.entries(exportsOf(workspace)).map(([subpath, source]) => [
    subpath,
    { types: source.replace(/\.ts$/, '.d.ts'), default: source.replace(/\.ts$/, '.js') },
  ])
  const pinned = Object.entries(dependencies).map(([dependency, range]) => [
    dependency,
    workspaces.get(dependency)?.version ?? range,
  ])
  return {
    name,
    version,
    description,
    license,
    type: 'module',
    engines: { node: '>=24' },
    files,
    bin,
    exports: Object.fromEntries(exports),
    dependencies: Object.fromEntries(pinned),
  }
}

/** The `./testing` export of a workspace holds helpers for this repository's own tests. */
function exportsOf({ name, exports = {} }: Manifest): Record<string, string> {
  if (typeof exports === 'string') return { '.': exports }
  // The test drivers of connect-api are for the authors of connectors.
  if (name === '@naru/connect-api') return exports
  return Object.fromEntries(Object.entries(exports).filter(([subpath]) => subpath !== './testing'))
}

function writeJson(file: string, value: object): void {
  writeFileSync(file, `${JSON.stringify(value, undefined, 2)}\n`)
}
