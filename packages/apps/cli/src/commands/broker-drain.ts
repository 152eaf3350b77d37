import { posix } from 'node:path'
import { pluralize } from '@naru/base'
import { printRows, successLine, type View, warn } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples, integer, Option } from '@naru/cli-kit/program'
import type { Client, LogDirectoryView } from '@naru/client'
import { listOf } from '@naru/model'
import { parseThrottle } from '../scaling/scaling-options.ts'

interface Drain {
  readonly id: number
  readonly path: string
  readonly state: 'drained' | 'cancelled'
}

const view: View<Drain> = {
  kind: 'DirectoryDrain',
  name: ({ path }) => path,
  fields: [
    { name: 'id', type: 'int32', value: ({ id }) => id },
    { name: 'path', type: 'string', value: ({ path }) => path },
    { name: 'state', type: 'string', value: ({ state }) => state },
  ],
}

export const command = clientCommand('drain', view)
  .description("cordon a log directory, and move its replicas to the broker's other ones")
  .argument('<id>', 'broker id', integer('id', 0))
  .argument('<directory>', "an entry of the broker's log.dirs")
  .option('--throttle <size>', 'bytes per second to copy, such as 50MiB, or none', parseThrottle)
  .addOption(
    new Option('--cancel', 'uncordon the directory, and cancel the unfinished moves').conflicts(
      'throttle',
    ),
  )
  .addHelpText(
    'after',
    examples(
      'naru broker drain 1 /disks/b --throttle 50MiB',
      'naru broker drain 1 /disks/b --cancel',
    ),
  )

command.action((id, path, options) => {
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
    if (!cancel && (await hasMetadataLog(admin, id, path)))
      warn(`${path} still has the metadata log; keep the disk, and name it in metadata.log.dir`)
  })
})

async function hasMetadataLog(admin: Client['admin'], id: number, path: string): Promise<boolean> {
  const keys = ['metadata.log.dir', 'log.dirs', 'log.dir']
  const configs = await admin.configs.describe({ kind: 'broker', name: String(id) }, keys)
  const [configured] = keys.flatMap((key) =>
    listOf(configs.find(({ name }) => name === key)?.value ?? ''),
  )
  // A relative path is resolved against the broker's working directory, which is unknown here.
  return (
    configured !== undefined && posix.resolve('/', path).endsWith(posix.resolve('/', configured))
  )
}

function progressPrinter(): (directory: LogDirectoryView) => void {
  let printed = 0
  return ({ replicas: { length } }) => {
    if (length > 0 && length !== printed)
      process.stderr.write(`  ${pluralize(length, 'replica')} left\n`)
    printed = length
  }
}
