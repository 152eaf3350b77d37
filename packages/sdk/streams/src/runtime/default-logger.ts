import { type Logger, silentLogger } from '@naru/base'
import { stderrLog } from '@naru/client/internal'
import { systemClock } from '@naru/platform'

const intervalMs = 10_000
/** When each event was last printed, on the monotonic clock. */
const printedAt = new Map<string, number>()

/**
 * Prints warnings to stderr, since some say that a result lacks records. Omits the failure of an
 * instance, which rejects `start` or is emitted as `error`.
 */
export const defaultLogger: Logger = {
  ...silentLogger,
  warn(event, fields = {}) {
    const { err } = fields
    if (err !== undefined) {
      const task = event.replace(/-failed$/, '').replace(/-recovering$/, '-session')
      return stderrLog.report(err, { task, groupId: undefined })
    }
    const now = systemClock.monotonic()
    if (now < (printedAt.get(event) ?? -Infinity) + intervalMs) return
    printedAt.set(event, now)
    const printable = Object.entries(fields).map(([name, value]) => [
      name,
      typeof value === 'bigint' ? String(value) : value,
    ])
    console.error('[naru] %s %j', event, Object.fromEntries(printable))
  },
}
