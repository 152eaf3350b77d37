/** Builds installable packages in a staging directory. Never writes to the checkout. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { buildUi } from '../../packages/apps/console/src/assets/ui-build.ts'
import { bundleLibrary } from './bundle.ts'
import { bundleCommand } from './command-bundle.ts'
import { moveEntryPoint, withKafkajsLayout } from './kafkajs-layout.ts'
import { directoryOf, type LinkedTarball, Linker } from './linker.ts'
import { manifestOf } from './manifest.ts'
import { readReadme } from './readme.ts'
import { cli, isConnector, kafkajs, planTarballs, type Tarball } from './tarballs.ts'
import { publicSubpaths, readWorkspaces, root, unscoped, type Workspace } from './workspaces.ts'

export interface BuiltPackage extends Tarball {
  readonly directory: string
}

const internalReadme = `# @naru/internal

The code that Naru's packages share. Install it with them, but do not import it: any release may
change it.
`

/** Writes each package, or those in `names`, to a directory of `staging`, which must be empty. */
export async function buildPackages(
  staging: string,
  names: readonly string[] = [],
): Promise<BuiltPackage[]> {
  const tarballs = planTarballs(readWorkspaces())
  const workspaces = tarballs.flatMap(({ members }) => members)
  const compiled = join(staging, 'compiled')
  compile(workspaces, compiled)
  const linker = new Linker(tarballs, (path) => fs.readFileSync(join(compiled, path), 'utf8'))
  for (const workspace of workspaces) addEntryPoints(linker, workspace)
  const packages: BuiltPackage[] = []
  const linked = linker.link()
  for (const [tarball, modules] of linked) {
    if (tarball.name === kafkajs) moveEntryPoint(modules)
    // All packages are linked, because the internal exports of one are what the others import.
    if (names.length > 0 && !names.includes(tarball.name)) continue
    let { files } = modules
    if (tarball.isLibrary) files = await bundleLibrary(tarball, linked, compiled)
    else if (tarball.name === cli) files = await bundleCommand(tarball, modules, compiled)
    const built = { ...tarball, directory: join(staging, unscoped(tarball.name)) }
    await writePackage(built, { ...modules, files }, tarballs)
    packages.push(built)
  }
  return packages.sort((a, b) => a.name.localeCompare(b.name))
}

/** Writes a tarball of each package to `destination`. */
export function pack(
  packages: readonly Pick<BuiltPackage, 'directory'>[],
  destination: string,
): void {
  fs.mkdirSync(destination, { recursive: true })
  const directories = packages.map(({ directory }) => directory)
  const args = ['pack', '--loglevel=error', `--pack-destination=${destination}`, ...directories]
  execFileSync('npm', args, { cwd: destination, stdio: ['ignore', 'ignore', 'inherit'] })
}

/** Like `pack`, but puts the optional packages into the subdirectory optional/. */
export function packAll(packages: readonly BuiltPackage[], destination: string): void {
  for (const [isOptional, group] of Map.groupBy(packages, ({ isOptional }) => isOptional)) {
    pack(group, isOptional ? join(destination, 'optional') : destination)
  }
}

function addEntryPoints(linker: Linker, workspace: Workspace): void {
  for (const subpath of publicSubpaths(workspace)) linker.addExport(workspace, subpath)
  for (const file of Object.values(workspace.bin ?? {})) linker.addScript(workspace, file)
  // Connect loads its connectors by name.
  if (isConnector(workspace.name)) linker.addExport(workspace, '.')
}

function compile(workspaces: readonly Workspace[], outDir: string): void {
  const exclude = ['**/*.test.ts', '**/*.contract.ts']
  // The compiler may skip a module that it first reaches through a workspace link in node_modules,
  // so every module has to be a root file.
  const files = workspaces.flatMap(({ path, bin = {} }) =>
    [
      ...fs.globSync('src/**/*.{js,ts}', { cwd: join(root, path), exclude }),
      ...Object.values(bin),
    ].map((file) => join(root, path, file)),
  )
  writeJson(join(outDir, 'tsconfig.json'), {
    extends: join(root, 'tsconfig.json'),
    files,
    include: [],
    compilerOptions: {
      rootDir: root,
      outDir,
      typeRoots: [join(root, 'node_modules/@types')],
      // Type checking is left to `npm run check`.
      noCheck: true,
      noEmit: false,
      stripInternal: true,
      // The linker rewrites the extensions.
      allowImportingTsExtensions: false,
    },
  })
  execFileSync(join(root, 'node_modules/.bin/tsc'), ['--project', outDir], { stdio: 'inherit' })
}

async function writePackage(
  built: BuiltPackage,
  linked: LinkedTarball,
  tarballs: readonly Tarball[],
): Promise<void> {
  const { directory, main } = built
  const plain = { files: linked.files, manifest: manifestOf(built, linked.exports, tarballs) }
  const { files, manifest } = main?.name === kafkajs ? await withKafkajsLayout(main, plain) : plain
  for (const [path, text] of files) write(join(directory, path), text)
  for (const workspace of built.members) {
    const { name, version } = workspace
    const target = join(directory, directoryOf({ workspace, tarball: built }))
    // A workspace may read its version from its manifest.
    const type = built.isLibrary ? 'commonjs' : 'module'
    if (workspace !== main) writeJson(join(target, 'package.json'), { name, version, type })
    await copyAssets(workspace, target)
  }
  for (const file of Object.values(main?.bin ?? {})) fs.chmodSync(join(directory, file), 0o755)
  const readme = main && readReadme(main.path)
  write(join(directory, 'README.md'), readme ?? internalReadme)
  writeJson(join(directory, 'package.json'), manifest)
}

async function copyAssets({ name }: Workspace, target: string): Promise<void> {
  if (name === '@naru/console') await buildUi(join(target, 'public'))
  if (name === '@naru/proto') {
    const filter = (path: string) => !path.endsWith('released.binpb')
    fs.cpSync(join(root, 'proto'), join(target, 'proto'), { recursive: true, filter })
  }
}

function write(file: string, text: string): void {
  fs.mkdirSync(dirname(file), { recursive: true })
  fs.writeFileSync(file, text)
}

function writeJson(file: string, value: object): void {
  write(file, `${JSON.stringify(value, undefined, 2)}\n`)
}
