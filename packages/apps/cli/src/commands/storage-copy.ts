import { formatBytes, pluralize } from '@naru/base'
import { type CopyProgress, copyStore, type StoreCopy } from '@naru/broker/node'
import { printHint, printRows, successLine, type View, warn } from '@naru/cli-kit'
import { examples, resultCommand } from '@naru/cli-kit/program'
import { foregroundClock, systemRandom } from '@naru/platform'
import {
  asStoreFailure,
  openStore,
  progressPrinter,
  storeConfigOption,
} from '../storage/open-store.ts'

const view: View<StoreCopy> = {
  kind: 'StoreCopy',
  name: ({ clusterId }) => clusterId,
  fields: [
    { name: 'clusterId', type: 'string', value: ({ clusterId }) => clusterId },
    { name: 'topics', type: 'string[]', value: ({ topics }) => topics },
    { name: 'omittedTopics', type: 'string[]', value: ({ omittedTopics }) => omittedTopics },
    { name: 'objects', type: 'int32', value: ({ objectCount }) => objectCount },
    { name: 'bytes', type: 'int64', value: ({ sizeBytes }) => BigInt(sizeBytes) },
  ],
}

export const command = resultCommand('copy', view)
  .description("copy a cluster's object store for a restore drill; only reads the source")
  .argument('<source>', "the cluster's naru.remote.storage.url")
  .argument('<destination>', 'an empty prefix or directory, or that of an interrupted copy')
  .argument('[topic...]', 'copy only these topics, the positions of groups and the schemas')
  .addOption(storeConfigOption())
  .addHelpText(
    'after',
    examples(
      'naru storage copy s3://events/production s3://events/drill',
      'naru storage copy s3://events/production file:///mnt/drill orders payments',
    ),
  )

command.action(async (from, to, topics, { format, storeConfig }) => {
  await using source = await openStore(from, 'the source', storeConfig)
  await using destination = await openStore(to, 'the destination', storeConfig)
  const print = progressPrinter()
  const onProgress = (progress: CopyProgress) => print(`copied ${describe(progress)}`)
  const ports = { source, destination, clock: foregroundClock, random: systemRandom, onProgress }
  const copy = await copyStore(ports, topics).catch((error: unknown) => {
    throw asStoreFailure(error, 'copy the store')
  })
  if (copy.omittedTopics.length > 0)
    warn(`deleted from the store during the copy, and omitted: ${copy.omittedTopics.join(', ')}`)
  const text = () =>
    successLine(`copied ${pluralize(copy.topics.length, 'topic')} · ${describe(copy)}`)
  await printRows(view, [copy], { format, text })
  printHint(`Start an empty cluster on ${destination.location}, and run naru cluster restore`)
})

function describe({ objectCount, sizeBytes }: CopyProgress): string {
  return `${pluralize(objectCount, 'object')} · ${formatBytes(sizeBytes)}`
}
