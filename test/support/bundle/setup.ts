/**
 * Global setup of the short form: bundles the CLI. A run starts hundreds of brokers, services and
 * commands, and each would spend much of its CPU time on loading a thousand modules one by one.
 */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, type OutputChunk, type Plugin } from 'rolldown'
import { executable } from '../naru.ts'
import { root, workspaces } from '../sources.ts'

/** Maps each entry point to its bundled form, for preload.cjs. Child processes inherit it. */
const variable = 'TEST_BUNDLE'
/** Inside node_modules, where the bundle finds the other dependencies. */
const directory = join(root, 'node_modules', '.cache', 'bundle')

/** The dependencies that consist of many modules, and that most servers load. */
const bundledDependencies =
  /^(@fastify\/swagger|@grpc\/grpc-js|@sinclair\/typebox|fastify|prom-client|yaml)($|\/)/

/** The modules that are imported from outside the bundle: by path, by name, or by a plugin. */
function entryPoints(): string[] {
  const pluggable = workspaces().filter(
    ({ group, name }) => group === 'connectors' || name === 'connect-api' || name === 'data',
  )
  return [
    'packages/apps/cli/src/main.ts',
    'packages/apps/registry/src/core/schema-tasks.ts',
    'packages/apps/sql/src/server/threads/worker.ts',
    'packages/sdk/serdes/src/isolated/codec-tasks.ts',
    'packages/server/broker/src/node/compaction-worker.ts',
    'packages/server/s3-store/src/s3-worker.ts',
    ...pluggable.flatMap(({ exports, specifier }) => exports.get(specifier) ?? []),
  ].map((path) => join(root, path))
}

function isExternal(specifier: string, importer = ''): boolean {
  if (specifier.startsWith('.') || isAbsolute(specifier)) return false
  // The workspaces load these libraries from outside the bundle, and need a single copy.
  if (/^(@grpc\/proto-loader|@opentelemetry\/api|pino)$/.test(specifier)) return true
  if (specifier.startsWith('@naru/') || importer.includes('/node_modules/')) return false
  return !bundledDependencies.test(specifier)
}

/** Lets each module find the files beside its source. */
const sourceLocations: Plugin = {
  name: 'source-locations',
  transform: {
    filter: { code: /import\.meta|__dirname/ },
    handler: (code, path) =>
      code
        .replace(/import\.meta\.url/g, () => JSON.stringify(pathToFileURL(path)))
        .replace(/import\.meta\.filename/g, () => JSON.stringify(path))
        .replace(/import\.meta\.dirname|\b__dirname\b/g, () => JSON.stringify(dirname(path))),
  },
}

/** A name holds the hash of the content, so that concurrent runs can share the directory. */
function store({ fileName, code }: OutputChunk): void {
  const partial = join(directory, `${process.pid}.partial`)
  writeFileSync(partial, code)
  renameSync(partial, join(directory, fileName))
}

export async function setup(): Promise<void> {
  if (process.env[variable] !== undefined) return
  const names = '[name]-[hash].mjs'
  const { output } = await build({
    input: entryPoints(),
    platform: 'node',
    external: isExternal,
    plugins: [sourceLocations],
    output: { entryFileNames: names, chunkFileNames: names, comments: false, keepNames: true },
    write: false,
  })
  mkdirSync(directory, { recursive: true })
  const modules: Record<string, URL> = {}
  for (const chunk of output.filter((file) => file.type === 'chunk')) {
    store(chunk)
    if (chunk.isEntry && chunk.facadeModuleId !== null)
      modules[pathToFileURL(chunk.facadeModuleId).href] = pathToFileURL(
        join(directory, chunk.fileName),
      )
  }
  process.env[variable] = JSON.stringify({ executable, modules })
}
