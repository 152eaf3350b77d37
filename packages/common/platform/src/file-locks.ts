import { readFile, stat } from 'node:fs/promises'

/**
 * Looks a file up in Linux's lock table (proc_locks(5)). Returns false on other systems, and for
 * holders in another PID namespace, so this does not replace taking the lock.
 */
export async function isFileLocked(path: string): Promise<boolean> {
  const stats = await stat(path, { bigint: true }).catch(() => undefined)
  if (stats === undefined) return false
  const { dev, ino } = stats
  const major = (dev >> 8n) & 0xfffn
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n)
  const device = [major, minor].map((part) => part.toString(16).padStart(2, '0')).join(':')
  const locks = await readFile('/proc/locks', 'latin1').catch(() => '')
  return locks.includes(` ${device}:${ino} `)
}
