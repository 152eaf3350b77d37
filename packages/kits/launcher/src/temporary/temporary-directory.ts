import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Writable } from 'node:stream'

const reaperScript = `process.stdin.resume().on('close', () =>
  fs.rmSync(process.argv[1], { recursive: true, force: true }))`

export interface TemporaryDirectory extends AsyncDisposable {
  readonly path: string
  /** A child process that inherits this pipe keeps the directory from being reaped. */
  readonly reaperPipe: Writable
}

/**
 * Creates a directory that is deleted on disposal. In case this process is killed first, a detached
 * reaper process deletes it once every holder of its input pipe has exited.
 */
export async function createTemporaryDirectory(prefix: string): Promise<TemporaryDirectory> {
  await using stack = new AsyncDisposableStack()
  const path = mkdtempSync(join(tmpdir(), prefix))
  const reaper = spawn(process.execPath, ['--eval', reaperScript, path], {
    detached: true,
    env: { ...process.env, NODE_OPTIONS: '' },
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  const closed = new Promise((resolve) => reaper.on('close', resolve))
  stack.defer(async () => {
    rmSync(path, { recursive: true, force: true })
    reaper.ref()
    reaper.kill('SIGKILL')
    await closed
  })
  await once(reaper, 'spawn')
  reaper.unref()
  return Object.assign(stack.move(), { path, reaperPipe: reaper.stdin })
}
