/**
 * Merges the ES modules of the command into fewer files. Node resolves, reads and links modules one
 * by one, which for the many hundreds of a broker takes longer than all the rest of its start.
 */
import { dirname, join, relative } from 'node:path'
import { type Plugin, type PreRenderedChunk, rolldown } from 'rolldown'
import type { LinkedTarball } from './linker.ts'
import type { Tarball } from './tarballs.ts'

/** What the executable imports. The executable stays as it is, because any Node must parse it. */
const mainModules = ['bin/check-node.js', 'src/main.js', 'src/checkout-loader.js']
/** A module that is started as a worker or a child process exports its own URL. */
const ownUrl = /^export const \w+ = import\.meta\.url;$/m
const location = /\bimport\.meta\.(url|filename|dirname|main)\b/g
/** Stands for the path from a file to the root of the tarball, until that file has its name. */
const rootMarker = '__packageRoot__'

/**
 * Returns the files of `tarball`, with its modules replaced by their bundle. Modules are merged
 * only if they are always loaded together, so each exists once, and a command loads no more code
 * than before. `directory` must exist.
 */
export async function bundleCommand(
  tarball: Tarball,
  { files, exports }: LinkedTarball,
  directory: string,
): Promise<Map<string, string>> {
  const base = join(directory, tarball.name)
  const executables = Object.values(tarball.main?.bin ?? {})
  const isModule = (path: string) => path.endsWith('.js') && !executables.includes(path)
  const entries = [
    ...mainModules,
    ...[...exports.values()].map((module) => join(`${module}.js`)),
    ...[...files]
      .filter(([path, text]) => isModule(path) && ownUrl.test(text))
      .map(([path]) => path),
  ]
  await using build = await rolldown({
    cwd: directory,
    input: Object.fromEntries(entries.map((path) => [path, join(base, path)])),
    platform: 'node',
    plugins: [modulesPlugin(files, base)],
    // The comments that name each module would hold paths of the machine that builds.
    experimental: { attachDebugInfo: 'none' },
    checks: { pluginTimings: false },
    onLog(level, log, handler) {
      if (log.code !== 'INEFFECTIVE_DYNAMIC_IMPORT')
        handler(level === 'warn' ? 'error' : level, log)
    },
  })
  const { output } = await build.generate({
    // Errors take their names from their classes.
    keepNames: true,
    comments: false,
    minifyInternalExports: false,
    entryFileNames: '[name]',
    chunkFileNames: (chunk) => chunkPath(chunk, base),
  })
  const bundled = new Map([...files].filter(([path]) => !isModule(path)))
  for (const { fileName, code } of output.filter((file) => file.type === 'chunk')) {
    bundled.set(fileName, code.replaceAll(rootMarker, relative(dirname(fileName), '.')))
  }
  return bundled
}

/**
 * A chunk lies beside its last module, so an image can still omit the directory of a service: only
 * a command that needed a module from there loads a chunk from there.
 */
function chunkPath({ moduleIds }: PreRenderedChunk, base: string): string {
  const last = moduleIds.findLast((id) => id.startsWith(base)) ?? join(base, 'src/helpers.js')
  return relative(base, last).replace(/\.js$/, '.chunk.js')
}

/** Serves the linked modules as if they were in `base`. Other packages are not copied. */
function modulesPlugin(files: LinkedTarball['files'], base: string): Plugin {
  return {
    name: 'linked-modules',
    resolveId(specifier, importer) {
      if (importer === undefined) return specifier
      if (specifier.startsWith('.')) return join(dirname(importer), specifier)
      return { id: specifier, external: true }
    },
    load(id) {
      const path = relative(base, id)
      return files.get(path)?.replace(location, (_, property) => locationOf(path, property))
    },
  }
}

/** The value that a property of `import.meta` would have if the module had stayed at `path`. */
function locationOf(path: string, property: string): string {
  const urlOf = (target: string) => `new URL('${rootMarker}/${target}', import.meta.url).href`
  const pathOf = (target: string) =>
    `process.getBuiltinModule('node:url').fileURLToPath(${urlOf(target)})`
  if (property === 'url') return urlOf(path)
  if (property === 'main') return `(process.argv[1] === ${pathOf(path)})`
  return pathOf(property === 'dirname' ? dirname(path) : path)
}
