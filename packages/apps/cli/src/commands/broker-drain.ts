import type { LogDirectoryView } from '@naru/client'
import { type ConnectionOptions, withClient } from '../connection.ts'
import { printRows, type View } from '../output/output.ts'
import { pluralize, successLine } from '../output/style.ts'

interface DrainOptions extends ConnectionOptions {
  /** Bytes per second; Infinity removes the limit. */
  readonly throttle?: number
  readonly cancel?: boolean
}

interface Drain {
  readonly id: number
  readonly path: string
  readonly state: 'drained' | 'cancelled'
}

export const view: View<Drain> = {
  kind: 'DirectoryDrain',
  name: ({ path }) => path,
  fields: [
    { name: 'id', type: 'int32', value: ({ id }) => id },
    { name: 'path', type: 'string', value: ({ path }) => path },
    { name: 'state', type: 'string', value: ({ state }) => state },
  ],
}

export function run(id: number, path: string, options: DrainOptions): Promise<void> {
  const { format, throttle, cancel = false } = options
  const subject = `${path} of broker ${id}`
  const operation = `${cancel ? 'cancel the drain of' : 'drain'} ${subject}`
  return withClient(options, operation, async ({ admin }) => {
    const drainOptions = { bytesPerSecond: throttle, onProgress: progressPrinter() }
    if (cancel) await admin.logDirectories.cancelDrain(id, path)
    else await admin.logDirectories.drain(id, path, drainOptions)
    const text = () =>
      successLine(cancel ? `uncordoned ${subject}` : `drained ${subject}; it stays cordoned`)
    await printRows(view, [{ id, path, state: cancel ? 'cancelled' : 'drained' }], { format, text })
  })
}

function progressPrinter(): (directory: LogDirectoryView) => void {
  let printed = 0
  return ({ replicas: { length } }) => {
    if (length > 0 && length !== printed)
      process.stderr.write(`  ${pluralize(length, 'replica')} left\n`)
    printed = length
  }
}
