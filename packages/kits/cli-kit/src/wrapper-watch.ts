/**
 * `npm start` and `npx` run the program under a wrapper process. That is the process a user kills,
 * and it cannot forward SIGKILL. Without a wrapper the parent is not watched, so `nohup` works.
 */
import { execFile } from 'node:child_process'

const pollMs = 250

/** Raises SIGTERM in this process once its wrapper has exited. */
export function terminateWithWrapper(): void {
  const {
    _NARU_WRAPPER_PID: wrapperPid,
    npm_lifecycle_event,
    npm_lifecycle_script = '',
  } = process.env
  const isNpx = npm_lifecycle_event === 'npx' && /^\W?naru\b/.test(npm_lifecycle_script)
  if (wrapperPid === undefined && !isNpx) return
  // Child processes have another parent.
  for (const name of ['_NARU_WRAPPER_PID', 'npm_lifecycle_event']) delete process.env[name]
  const parent = Number(wrapperPid ?? process.ppid)
  let wrapper = parent
  if (isNpx) {
    // Some shells stay between npx and its command. Without `ps` only that shell is watched.
    execFile('ps', ['-o', 'ppid=', '-o', 'comm=', '-p', String(parent)], (_, output) => {
      wrapper = Number(/(\d+) +\S*sh$/m.exec(output)?.[1] ?? parent)
    })
  }
  const timer = setInterval(() => {
    if (process.ppid === parent && exists(wrapper)) return
    clearInterval(timer)
    process.kill(process.pid, 'SIGTERM')
  }, pollMs).unref()
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH'
  }
}
