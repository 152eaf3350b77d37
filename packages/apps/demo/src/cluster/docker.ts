import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { Failure, messageOf } from '@naru/cli-kit'
import { stallTimeoutMs } from '../wait.ts'

/** Runs a Docker command, and resolves with its output. */
export async function docker(...args: readonly string[]): Promise<string> {
  // Detached, because Ctrl-C during `docker kill` would leave its outcome unknown.
  const child = spawn('docker', args, {
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    signal: AbortSignal.timeout(stallTimeoutMs),
  })
  try {
    const [[code], stdout, stderr] = await Promise.all([
      once(child, 'close'),
      text(child.stdout),
      text(child.stderr),
    ])
    if (code !== 0) throw new Error(stderr.trim())
    return stdout.trim()
  } catch (cause) {
    const outcome = child.killed
      ? `timed out after ${stallTimeoutMs / 1000} s`
      : `failed: ${messageOf(cause)}`
    const hint = 'Check the containers with `docker compose ps --all`'
    throw new Failure('NO_RECOVERY', `docker ${args[0]} ${outcome}`, { hint, cause })
  }
}
