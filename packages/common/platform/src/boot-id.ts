import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

/** The kernel's boot id, which is also visible in containers. Empty if the platform has none. */
export function bootId(): string {
  try {
    if (process.platform === 'darwin') {
      return execFileSync('/usr/sbin/sysctl', ['-n', 'kern.bootsessionuuid'], {
        encoding: 'utf8',
      }).trim()
    }
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return ''
  }
}
