/** Builds the Python library. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readReadme } from './readme.ts'

/**
 * Writes the source distribution and the wheel of `project` to `output`. The wheel is built from
 * the source distribution, so a file that is missing there is noticed.
 */
export function buildPythonDistributions(project: string, output: string): void {
  using environment = mkdtempDisposableSync(join(tmpdir(), 'naru-python-'))
  const python = join(environment.path, 'bin', 'python')
  execFileSync('python3', ['-m', 'venv', environment.path])
  execFileSync(python, ['-m', 'pip', 'install', '--quiet', 'build==1.6.1'], { stdio: 'pipe' })
  const copy = join(environment.path, 'project')
  for (const path of ['pyproject.toml', 'src']) {
    cpSync(join(project, path), join(copy, path), { recursive: true })
  }
  writeFileSync(join(copy, 'README.md'), readReadme('clients/python'))
  execFileSync(python, ['-m', 'build', '--outdir', output, copy], { stdio: 'pipe' })
}
