/** Raw-mode keyboard input. */
import { spawnSync } from 'node:child_process'

const interrupt = '\u0003'
const escapeKey = '\u001b'

export function isInteractiveTerminal(): boolean {
  return process.stdin.isTTY === true && process.stdout.isTTY === true && isInForeground()
}

/** Calls `onKey` for each key press until disposed. Ctrl-C still raises SIGINT. */
export function onKeys(onKey: (key: string) => void): Disposable {
  const { stdin } = process
  const read = (text: string) => {
    // Ignore escape sequences, such as arrow keys.
    if (text.startsWith(escapeKey) && text.length > 1) return
    for (const key of text) {
      if (key === interrupt) process.kill(process.pid, 'SIGINT')
      else onKey(key)
    }
  }
  stdin.setRawMode(true).setEncoding('utf8').on('data', read)
  return {
    [Symbol.dispose]() {
      stdin.off('data', read).setRawMode(false)
      stdin.pause()
    },
  }
}

/** A background process (`npm start &`) that reads from the terminal would be stopped. */
function isInForeground(): boolean {
  const { status, stdout } = spawnSync('ps', ['-o', 'stat=', '-p', String(process.pid)])
  // ps(1) marks the foreground process group with "+". Without ps, assume the usual case.
  return status !== 0 || stdout.includes('+')
}
