/**
 * Turns the ES modules of a library into a few CommonJS files. That is the one format that
 * `import`, `require`, Jest and bundlers all load, so no class exists twice.
 */
import * as fs from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, isAbsolute, join, relative } from 'node:path'
import { type Plugin, rolldown } from 'rolldown'
import { libraryProtos } from '../../packages/common/schemas/src/protobuf/library-protos.ts'
import type { LinkedTarball } from './linker.ts'
import { optionalPeers } from './manifest.ts'
import { withSandboxGlobals } from './sandbox.ts'
import type { Tarball } from './tarballs.ts'
import { isOwn, oldestNode, root } from './workspaces.ts'

/** Packages that have only ES modules, which Jest cannot load, are copied into the bundle. */
const inlinedPackages = ['p-limit']

/** Entry points that load when first used, because only a client that logs in or uses TLS does. */
const lazyImports =
  /^let (\w+) = (require\("@naru\/internal\/(?:sasl|platform\/(?:config-providers|http|key-material|trust))"\));$/gm

const protosModule = 'schemas/src/protobuf/library-protos.js'

/** On an older Node, a library would load, and fail only when it needs a newer built-in. */
const nodeCheck = `if (Number.parseInt(process.versions.node, 10) < ${oldestNode} && !process.versions.bun)
  throw new Error("Naru's libraries require Node.js ${oldestNode} or later, got " + process.versions.node);`

const location = /\bimport\.meta\.(url|filename|dirname)\b/g
const createRequire = /\bcreateRequire\(import\.meta\.url\)(\(['"])?/g

/**
 * Returns the files of `tarball`, with its modules replaced by their bundle. Code that it imports
 * from a tarball that is not a library is copied into the bundle. `directory` must exist.
 */
export async function bundleLibrary(
  tarball: Tarball,
  linked: ReadonlyMap<Tarball, LinkedTarball>,
  directory: string,
): Promise<Map<string, string>> {
  const { files, exports } = linked.get(tarball) as LinkedTarball
  const base = join(directory, tarball.name)
  // A module that asks for its location keeps a file there, because it may be run by its path.
  const located = [...files]
    .filter(([path, text]) => path.endsWith('.js') && withRequire(text).search(location) >= 0)
    .map(([path]) => path.slice(0, -'.js'.length))
  const entries = [...exports.values(), ...located].map((module) => join(module))
  await using build = await rolldown({
    cwd: directory,
    input: Object.fromEntries(entries.map((module) => [module, join(base, `${module}.js`)])),
    platform: 'node',
    resolve: { modules: [join(root, 'node_modules')] },
    treeshake: { moduleSideEffects: (id) => id.startsWith(`${base}/`) },
    plugins: [modulesPlugin(linked, directory, base)],
    // The comments that name each module would hold paths of the machine that builds.
    experimental: { attachDebugInfo: 'none' },
    checks: { pluginTimings: false },
    onLog(level, log, handler) {
      if (log.code !== 'INEFFECTIVE_DYNAMIC_IMPORT')
        handler(level === 'warn' ? 'error' : level, log)
    },
  })
  const { output } = await build.generate({
    format: 'cjs',
    exports: 'named',
    strict: true,
    // Errors take their names from their classes.
    keepNames: true,
    comments: false,
    intro: ({ isEntry }) => (isEntry ? nodeCheck : ''),
    generatedCode: { symbols: false },
    minifyInternalExports: false,
    chunkFileNames: ({ isDynamicEntry }) => `src/chunks/${isDynamicEntry ? '[name]' : 'shared'}.js`,
  })
  const chunks = output.filter((file) => file.type === 'chunk')
  const inlined = chunks.flatMap(({ moduleIds }) => moduleIds)
  return new Map([
    ...[...files].filter(([path]) => !path.endsWith('.js')),
    ...chunks.map(({ fileName, code }) => [fileName, finishChunk(fileName, code)] as const),
    ...licensesOf(inlined),
  ])
}

/** Serves the linked modules as if each tarball were installed in `directory`. */
function modulesPlugin(
  linked: ReadonlyMap<Tarball, LinkedTarball>,
  directory: string,
  base: string,
): Plugin {
  const modules = new Map<string, string>()
  const copiedExports = new Map<string, string>()
  for (const [{ name, isLibrary }, { files, exports }] of linked) {
    for (const [path, text] of files) modules.set(join(directory, name, path), text)
    for (const [subpath, module] of isLibrary ? [] : exports) {
      copiedExports.set(join(name, subpath), join(directory, name, `${module}.js`))
    }
  }
  // The manifest makes a default import of CommonJS behave as in Node.
  const packageJsonPath = join(root, 'package.json')
  return {
    name: 'linked-modules',
    resolveId(specifier, importer = '') {
      const id = specifier.startsWith('.')
        ? join(dirname(importer), specifier)
        : (copiedExports.get(specifier) ?? specifier)
      if (modules.has(id)) return { id, packageJsonPath }
      const isInlined =
        isAbsolute(id) ||
        inlinedPackages.includes(id) ||
        !(modules.has(importer) || isBuiltin(id) || isOwn(id))
      return isInlined ? null : { id, external: true }
    },
    load(id) {
      if (id.endsWith(protosModule))
        return `export const libraryProtos = ${JSON.stringify(libraryProtos)}`
      const text = modules.get(id)
      return text && withSandboxGlobals(withLocation(withRequire(text), relative(base, id)))
    },
  }
}

/** Bundlers follow `require` with a literal name. They must not follow the loading of an addon. */
function withRequire(code: string): string {
  return code.replace(createRequire, (_, literal?: string) =>
    literal === undefined ? 'createRequire(__filename)' : `require${literal}`,
  )
}

/** A module's code may move to a shared chunk, but paths relative to the module must stay valid. */
function withLocation(code: string, path: string): string {
  const resolve = (target: string) => `require('node:path').join(__packageRoot, '${target}')`
  return code.replace(location, (_, property: string) => {
    if (property === 'url') return `require('node:url').pathToFileURL(${resolve(path)}).href`
    return resolve(property === 'dirname' ? dirname(path) : path)
  })
}

function finishChunk(fileName: string, code: string): string {
  // An application's bundle may be an ES module, which has no `__dirname`.
  const directory = `typeof __dirname === "string" ? __dirname : "."`
  return (
    withLazyImports(code)
      .replaceAll('__packageRoot', `${directory}, "${relative(dirname(fileName), '.')}"`)
      // Jest supports `import()` only with a flag.
      .replace(/\bimport\(("[^"]+")\)/g, 'Promise.resolve().then(() => require($1))')
      .replace(/\brequire\("([^"]+)"\)/g, (call, name: string) => {
        const feature = optionalPeers.get(name)
        return feature === undefined ? call : requireOptional(name, feature)
      })
  )
}

function withLazyImports(code: string): string {
  return [...code.matchAll(lazyImports)].reduce(
    (text, [declaration, name = '', call]) =>
      text
        .split(declaration)
        .map((part) => part.replace(new RegExp(`\\b${name}\\b`, 'g'), `(${name} ??= ${call})`))
        .join(`let ${name};`),
    code,
  )
}

/** Bundlers accept a missing package only if its `require` is directly within a `try` block. */
function requireOptional(name: string, feature: string): string {
  const names = [...optionalPeers].filter(([, other]) => other === feature).map(([peer]) => peer)
  const message = `${feature} needs an optional package: npm install ${names.join(' ')}`
  const failure = `throw new Error(${JSON.stringify(message)}, { cause })`
  return `(() => { try { return require("${name}") } catch (cause) { ${failure} } })()`
}

function licensesOf(moduleIds: readonly string[]): (readonly [string, string])[] {
  const names = moduleIds.flatMap((id) => /(?<=node_modules\/)(@[^/]+\/)?[^/]+/.exec(id)?.[0] ?? [])
  if (moduleIds.some((id) => id.endsWith(protosModule))) names.push('protobufjs/google')
  return [...new Set(names)].map((name) => {
    const [file] = fs.globSync(join(root, 'node_modules', name, '{LICENSE,license}*'))
    if (file === undefined) throw new Error(`${name} is copied into a bundle, but has no license`)
    return [`licenses/${name}.txt`, fs.readFileSync(file, 'utf8')]
  })
}
