/** Installs the packages that lie beside the command into a user's npm project. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { Failure, messageOf, usageError } from '@naru/cli-kit'
import { executable } from '../executable.ts'
import {
  dependencyName,
  type Library,
  type Manifest,
  planAddition,
  tarballSpec,
} from './addition.ts'

const scope = join(executable, '../../..')
/** Makes npm fail where it would otherwise download a stranger's package of the same name. */
const registryGuard = '@naru:registry=unpublished'
const otherLockFiles = ['pnpm-lock.yaml', 'yarn.lock', 'bun.lock']
const docs = 'docs/reference/PACKAGES.md'

export interface Added {
  readonly libraries: readonly Library[]
  /** Holds vendor/ and .npmrc. In a workspace this is its root, where alone npm reads that file. */
  readonly root: string
}

/**
 * Adds the packages in `names` to the project of `directory`, with those that they need, and
 * updates those that it has. A failure leaves the manifest as it was.
 */
export function addLibraries(directory: string, names: readonly string[], isDev: boolean): Added {
  const project = fs.realpathSync(projectOf(directory) ?? directory)
  const path = join(project, 'package.json')
  const text = readIfPresent(path) ?? '{}\n'
  const before = parse(text, path)
  const root = fs.existsSync(path) ? npm(['prefix'], project).trim() : project
  const lockFile = otherLockFiles.find((name) => fs.existsSync(join(root, name)))
  if (lockFile !== undefined) {
    const message = `naru add installs with npm, but ${root} has ${lockFile}`
    throw usageError(message, `See ${docs}#pnpm-and-yarn`)
  }
  const destination = join(root, 'vendor')
  const vendor = relative(project, destination).replaceAll('\\', '/')
  const request = { names, isDev, vendor }
  const { manifest, libraries } = planAddition(before, availableLibraries(), request)
  fs.mkdirSync(destination, { recursive: true })
  const sources = libraries.map(({ name }) => `./${name}`)
  npm(['pack', '--loglevel=error', ...sources], scope, { npm_config_pack_destination: destination })
  guardRegistry(join(root, '.npmrc'))
  const indent = /^[\t ]+/m.exec(text)?.[0] ?? '  '
  fs.writeFileSync(path, `${JSON.stringify(manifest, undefined, indent)}\n`)
  using onFailure = new DisposableStack()
  onFailure.defer(() => fs.writeFileSync(path, text))
  // Naming the tarballs makes npm read them again, although their names may not have changed.
  const specs = libraries.map((it) => `${dependencyName(it)}@${tarballSpec(it, vendor)}`)
  npm(['install', ...(isDev ? ['--include=dev'] : []), ...specs], project)
  onFailure.move()
  return { libraries, root }
}

function availableLibraries(): Library[] {
  if (basename(scope) !== '@naru') {
    throw usageError(
      'naru add needs built packages, and a checkout has only their sources',
      'Run `npm run pack`, and then in your project: npx file:CHECKOUT/dist/naru-VERSION.tgz add NAME',
    )
  }
  return fs.readdirSync(scope).map((name) => {
    const { version, dependencies } = JSON.parse(
      fs.readFileSync(join(scope, name, 'package.json'), 'utf8'),
    )
    const own = Object.keys(dependencies).filter((needed) => needed.startsWith('@naru/'))
    return { name, version, needs: own.map((needed) => basename(needed)) }
  })
}

/** The nearest directory with a manifest, as npm finds it. */
function projectOf(directory: string): string | undefined {
  if (fs.existsSync(join(directory, 'package.json'))) return directory
  return dirname(directory) === directory ? undefined : projectOf(dirname(directory))
}

function parse(text: string, path: string): Manifest {
  try {
    const manifest = JSON.parse(text)
    if (manifest?.constructor !== Object) throw new Error(`got ${text.trim().slice(0, 40)}`)
    return manifest
  } catch (error) {
    throw usageError(`${path} must be a JSON object: ${messageOf(error)}`, 'Correct the file')
  }
}

function guardRegistry(path: string): void {
  const text = readIfPresent(path) ?? ''
  if (/^@naru:registry\b/m.test(text)) return
  fs.appendFileSync(path, `${/[^\n]$/.test(text) ? '\n' : ''}${registryGuard}\n`)
}

/** Drops a byte order mark, as npm does. */
function readIfPresent(path: string): string | undefined {
  return fs.existsSync(path) ? new TextDecoder().decode(fs.readFileSync(path)) : undefined
}

/** On Windows only a shell can run npm, so `words` must hold no text of the user. */
function npm(words: readonly string[], cwd: string, variables: NodeJS.ProcessEnv = {}): string {
  const { status, error, stdout } = spawnSync(['npm', ...words].join(' '), {
    cwd,
    env: { ...process.env, ...variables },
    shell: true,
    stdio: ['ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
  })
  if (status === 0) return stdout
  throw new Failure('INSTALLATION_FAILED', `npm ${words[0]} failed in ${cwd}`, { cause: error })
}
