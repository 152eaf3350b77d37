import { execFileSync } from 'node:child_process'

/** Whether a program is on the PATH. In CI a missing program fails instead of skipping tests. */
export function isInstalled(program: string): boolean {
  try {
    execFileSync('sh', ['-c', `command -v ${program}`], { stdio: 'ignore' })
    return true
  } catch {
    if (process.env['CI'] === 'true') throw new Error(`${program} is not installed`)
    return false
  }
}
