/** The equivalent of `procfs.ts` for systems without /proc, using ps(1) and lsof(8). */
import { spawnSync } from 'node:child_process'
import type { ProcessInfo } from './process-info.ts'

export function findListener(port: number): ProcessInfo | undefined {
  const [pid] = outputOf('lsof', ['-nPt', `-iTCP:${port}`, '-sTCP:LISTEN'])
  return pid === undefined ? undefined : readProcessInfo(Number(pid))
}

export function readProcessInfo(pid: number): ProcessInfo | undefined {
  const columns = ['-o', 'state=', '-o', 'args=']
  const [state, ...command] = outputOf('ps', ['-ww', ...columns, '-p', String(pid)])
  if (state === undefined || state.startsWith('Z')) return undefined
  return { pid, command }
}

/** The words that a program prints; none if it is not installed. */
function outputOf(program: string, args: readonly string[]): string[] {
  const { error, stdout } = spawnSync(program, args, { encoding: 'utf8' })
  return error === undefined ? stdout.split(/\s+/).filter(Boolean) : []
}
