import { readFileSync } from 'node:fs'

/** The kernel's boot id, which is also visible in containers. Empty if the platform has none. */
export function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return ''
  }
}
