/** Other versions of the broker, installed from the Git history. */
import { execFile, spawnSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, mkdtempDisposableSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { messageOf, printHint, usageError } from '@naru/cli-kit'

export interface Installation {
  /** Path of the commit's `naru` script. */
  readonly executable: string
  /** The flags for Node with which that commit starts a broker. */
  readonly brokerFlags: readonly string[]
  /** The same for a SQL server. */
  readonly sqlFlags: readonly string[]
}

export const repositoryRoot = join(import.meta.dirname, '../../../..')

const npmArguments = [
  'ci',
  '--omit=dev',
  '--workspace=@naru/cli',
  '--prefer-offline',
  '--no-audit',
  '--ignore-scripts',
]

/** Returns the full hash. `subject` names the argument in the error. */
export function resolveCommit(revision: string, subject: string): string {
  const args = ['rev-parse', '--verify', '--end-of-options', `${revision}^{commit}`]
  const { status, stdout } = spawnSync('git', args, { cwd: repositoryRoot, encoding: 'utf8' })
  if (status === 0) return stdout.trim()
  throw usageError(`${subject} must be a commit of this repository, got ${revision}`)
}

/** Names the commit that is checked out, and says whether any file differs from it. */
export function describeWorkingTree(): string {
  const git = (...args: string[]) =>
    spawnSync('git', args, { cwd: repositoryRoot, encoding: 'utf8' })
  const [head, changes] = [git('rev-parse', 'HEAD'), git('status', '--porcelain')]
  if (head.status !== 0 || changes.status !== 0) return 'working tree (commit unknown)'
  return `working tree (${head.stdout.slice(0, 8)}${changes.stdout === '' ? '' : ', dirty'})`
}

/** Outside the working tree, because Node does not run TypeScript below `node_modules`. */
export function commitCache(): string {
  return join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'naru', 'commits')
}

/** Installs a commit and its broker's dependencies in `cache`/`hash`, unless it is there. */
export async function installCommit(
  hash: string,
  cache: string,
  signal?: AbortSignal,
): Promise<Installation> {
  const directory = join(cache, hash)
  if (!existsSync(directory)) {
    printHint(`installing ${hash} in ${cache}`)
    mkdirSync(cache, { recursive: true })
    // The rename keeps an interrupted installation out of the cache.
    using staging = mkdtempDisposableSync(`${directory}.`)
    try {
      await install(hash, staging.path, signal)
      renameSync(staging.path, directory)
    } catch (error) {
      // A concurrent run may have installed the same commit first.
      if (!existsSync(directory)) throw usageError(`Cannot install ${hash}: ${messageOf(error)}`)
    }
  }
  const flagsModule = find(directory, 'packages/*/*/src/v8-flags.ts')
  const flags = flagsModule === undefined ? {} : await import(pathToFileURL(flagsModule).href)
  return {
    executable: executableIn(directory),
    brokerFlags: flags.throughputFlags ?? [],
    // Earlier commits export only a function.
    sqlFlags: flags.sqlFlags ?? flags.serviceFlagsOf?.(process.versions.node, 'sql') ?? [],
  }
}

async function install(hash: string, cwd: string, signal: AbortSignal | undefined): Promise<void> {
  const run = (program: string, args: readonly string[]) =>
    promisify(execFile)(program, args, { cwd, signal })
  const archive = join(cwd, 'commit.tar')
  await run('git', ['-C', repositoryRoot, 'archive', '--output', archive, hash])
  await run('tar', ['-xf', archive])
  rmSync(archive)
  executableIn(cwd)
  await run('npm', npmArguments)
}

function executableIn(directory: string): string {
  const executable = find(directory, 'packages/{,apps/}cli/bin/naru.js')
  if (executable === undefined) throw new Error(`${directory} has no cli/bin/naru.js`)
  return executable
}

function find(directory: string, pattern: string): string | undefined {
  return globSync(pattern, { cwd: directory }).map((path) => join(directory, path))[0]
}
