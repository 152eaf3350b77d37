/** Earlier versions of the broker, installed from the Git history. */
import { execFile, spawnSync } from 'node:child_process'
import { globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../support/sources.ts'

export const oldestCommit = '08019ac6'

/** False in a source archive or a shallow clone. */
export const hasHistory =
  spawnSync('git', ['-C', root, 'cat-file', '-e', oldestCommit]).status === 0

export interface InstalledCommit extends Disposable {
  /** The commit's `naru start`. */
  readonly entryPoint: readonly string[]
}

export async function installCommit(commit: string): Promise<InstalledCommit> {
  const cwd = mkdtempSync(join(tmpdir(), `naru-${commit}-`))
  using cleanup = new DisposableStack()
  cleanup.defer(() => rmSync(cwd, { recursive: true, force: true }))
  const install =
    'npm ci --omit=dev --workspace @naru/cli --prefer-offline --no-audit --ignore-scripts'
  const script = `git -C "$0" archive ${commit} | tar -x && ${install}`
  await promisify(execFile)('sh', ['-c', script, root], { cwd })
  const [bin = ''] = globSync('packages/{,apps/}cli/bin/naru.js', { cwd })
  return Object.assign(cleanup.move(), { entryPoint: [join(cwd, bin), 'start'] })
}
