/**
 * Global setup: in CI, bundles `naru` for the thousands of processes that the slow tests start.
 * Loading 1,100 modules one by one takes 40% of the CPU time of a broker's startup.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Plugin } from 'rolldown'
import { isExtended } from './run-length.ts'
import { root } from './sources.ts'

/** Holds the path of the bundle, for bin/naru.js. Workers and their children inherit it. */
const variable = 'TEST_NARU_BUNDLE'

/**
 * Keeps the location of each source, from which it finds files. A thread starts from its chunk
 * instead, because only what the main thread has loaded is in the compile cache.
 */
const sourceLocations: Plugin = {
  name: 'source-locations',
  transform: {
    filter: { code: 'import.meta' },
    handler(code, filename) {
      if (code.includes('parentPort')) {
        this.emitFile({ type: 'chunk', id: filename })
        return code
      }
      const meta = { url: pathToFileURL(filename).href, filename, dirname: dirname(filename) }
      return code.replaceAll('import.meta', () => `(${JSON.stringify(meta)})`)
    },
  },
}

export async function setup(): Promise<(() => void) | undefined> {
  if (process.env['CI'] !== 'true' || isExtended || variable in process.env) return undefined
  // Third-party packages stay outside of the bundle, and must be resolvable from it.
  const cache = join(root, 'node_modules', '.cache')
  mkdirSync(cache, { recursive: true })
  const dir = mkdtempSync(join(cache, 'bundle-'))
  const { build } = await import('rolldown')
  await build({
    input: { main: join(import.meta.dirname, 'bundled-naru.ts') },
    platform: 'node',
    tsconfig: join(root, 'tsconfig.json'),
    external: (id) => !isAbsolute(id) && !/^(\.|@naru\/)/.test(id),
    treeshake: false,
    plugins: [sourceLocations],
    output: {
      dir,
      entryFileNames: '[name].mjs',
      chunkFileNames: '[name]-[hash].mjs',
      keepNames: true,
      comments: false,
    },
  })
  process.env[variable] = join(dir, 'main.mjs')
  return () => rmSync(dir, { recursive: true })
}

/** Runs the processes of the calling test file from the sources, whose resource use differs. */
export function runFromSources(): void {
  delete process.env[variable]
}
