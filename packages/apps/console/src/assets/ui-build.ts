/** Locates the built UI. A release ships it; a checkout builds it on first use. */
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

const packageRoot = join(import.meta.dirname, '../..')
const sources = join(packageRoot, 'ui')
const cache = join(packageRoot, '../../../node_modules/.cache/naru-console')

/** Runs Vite in a child process, so that the console does not keep its memory. */
export async function buildUi(outDir: string): Promise<void> {
  const vite = join(
    dirname(createRequire(import.meta.url).resolve('vite/package.json')),
    'bin/vite.js',
  )
  const args = [vite, 'build', sources, `--outDir=${outDir}`, '--base=./', '--logLevel=error']
  await promisify(execFile)(process.execPath, args, {
    env: { ...process.env, NODE_ENV: 'production' },
  })
}

/** Returns the content of each file by its relative path. */
export async function loadUi(): Promise<Map<string, Buffer>> {
  return readFiles(fs.existsSync(sources) ? await cachedBuild() : join(packageRoot, 'public'))
}

async function cachedBuild(): Promise<string> {
  const digest = createHash('sha256').update(fs.readFileSync(join(packageRoot, 'package.json')))
  for (const [path, content] of readFiles(sources)) digest.update(path).update(content)
  const directory = join(cache, digest.digest('hex').slice(0, 16))
  if (fs.existsSync(directory)) return directory
  fs.mkdirSync(cache, { recursive: true })
  using staging = fs.mkdtempDisposableSync(join(cache, 'build-'))
  await buildUi(join(staging.path, 'public'))
  try {
    fs.renameSync(join(staging.path, 'public'), directory)
  } catch (error) {
    // Another console may have finished the same build first.
    if (!fs.existsSync(directory)) throw error
  }
  return directory
}

function readFiles(directory: string): Map<string, Buffer> {
  const paths = fs.globSync('**/*.*', { cwd: directory }).sort()
  return new Map(paths.map((path) => [path, fs.readFileSync(join(directory, path))]))
}
