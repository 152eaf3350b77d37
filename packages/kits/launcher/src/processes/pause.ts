import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** A frozen broker. Disposal resumes it. */
export interface Pause extends AsyncDisposable {
  /** Epoch milliseconds. */
  readonly atMs: number
}

/**
 * Freezes a broker with `freeze`. The broker must not stay frozen if this process is killed, so a
 * detached shell, the *guard*, resumes it. The guard runs `resumeCommand` when its input pipe
 * closes, which happens on disposal and when this process ends.
 */
export async function pauseWith(
  freeze: () => unknown,
  resumeCommand: readonly string[],
): Promise<Pause> {
  const guard = spawn('/bin/sh', ['-c', 'read -r _; "$@"', 'naru-resume', ...resumeCommand], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  await once(guard, 'spawn')
  // The guard waits for this process to exit, so it must not prevent that.
  guard.unref()
  const exited = once(guard, 'exit')
  await using onFailure = new AsyncDisposableStack()
  onFailure.defer(async () => {
    guard.stdin.destroy()
    await exited
  })
  await freeze()
  return Object.assign(onFailure.move(), { atMs: Date.now() })
}

/** Sends SIGSTOP. As with a dead host, the sockets stay open and nothing responds. */
export function pauseProcess(pid: number): Promise<Pause> {
  return pauseWith(() => process.kill(pid, 'SIGSTOP'), ['kill', '-s', 'CONT', String(pid)])
}
