/** Earlier versions of the broker, installed from the Git history. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { commitCache, installCommit, resolveCommit } from '@naru/bench'
import { baselineCommit } from '@naru/metadata'
import { root } from '../support/sources.ts'

export { baselineCommit }

/** The version that defines `naru.version` 15. */
export const level15Commit = '3ba5e85d3'

/** The latest version that counts as released, also at level 15. */
export const releasedCommit = '10996fde5'

/** False in a source archive or a shallow clone. */
export const hasGitHistory =
  spawnSync('git', ['-C', root, 'cat-file', '-e', baselineCommit]).status === 0

/** Returns the commit's `naru`. Installs it in the cache of `npm run bench -- compare`. */
export async function executableOf(commit: string): Promise<string> {
  return (await installCommit(resolveCommit(commit, 'The version'), commitCache())).executable
}

/** Returns the directory with the commit's sources, in the same cache. */
export async function sourcesOf(commit: string): Promise<string> {
  await executableOf(commit)
  return join(commitCache(), resolveCommit(commit, 'The version'))
}

/** Returns the commit's `naru start`. */
export async function entryPointOf(commit: string): Promise<readonly string[]> {
  return [await executableOf(commit), 'start']
}
