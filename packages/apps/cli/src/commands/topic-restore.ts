import { pathToFileURL } from 'node:url'
import { formatBytes, pluralize } from '@naru/base'
import { openStoredTopic, type StoredPartition, type StoredTopic } from '@naru/broker/node'
import {
  Failure,
  planLine,
  printRows,
  successLine,
  table,
  usageError,
  type View,
  warn,
} from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption, examples, integer, keyValue } from '@naru/cli-kit/program'
import { type Client, formatPartition, NaruError, type TopicPartition } from '@naru/client'
import { createTemporaryDirectory } from '@naru/launcher'
import { importTopic } from '@naru/mirror'
import { isInternalTopic, kafkaErrors } from '@naru/model'
import { foregroundClock, systemRandom } from '@naru/platform'
import { formatTime, requireDeletedTopic, topicIdOption } from '../storage/deleted-topics.ts'
import { allowExpiredOption, expiredRecordsError } from '../storage/expired-records.ts'
import {
  asStoreFailure,
  openStore,
  progressPrinter,
  storeConfigOption,
} from '../storage/open-store.ts'

type Row = StoredPartition & TopicPartition

const view: View<Row> = {
  kind: 'TopicRestore',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'startOffset', type: 'int64', value: ({ startOffset }) => startOffset },
    { name: 'endOffset', type: 'int64', value: ({ endOffset }) => endOffset },
  ],
}

export const command = clientCommand('restore', view)
  .description('bring back a deleted tiered topic, or copy a tiered or compacted one from a store')
  .argument('<name>', 'the name of the topic in the store')
  .option(
    '--from <url>',
    "a store, as in naru.remote.storage.url (default: the cluster's deleted topics)",
  )
  .addOption(topicIdOption())
  .option('--as <name>', 'the name of the new topic (default: the same)')
  .option(
    '-r, --replicas <n>',
    'replication factor (default: as in the store)',
    integer('--replicas', 1, 32_767),
  )
  .option('-c, --config <key=value>', 'overrides a config; may be repeated', keyValue('--config'))
  .addOption(allowExpiredOption())
  .addOption(storeConfigOption())
  .addOption(dryRunOption())
  .addHelpText(
    'after',
    examples(
      'naru topic restore orders',
      'naru topic restore orders --from s3://events-replica/production --dry-run',
      'naru topic restore orders --from file:///mnt/copy --as orders-old -c retention.ms=-1',
    ),
  )

command.action(async (name, options) => {
  const { format, as: topic = name, config = {}, dryRun: validateOnly = false } = options
  const operation = `restore topic ${topic}`
  if (isInternalTopic(topic)) throw usageError(`Cannot ${operation}: it is an internal topic`)
  const { url, ...selector } =
    options.from === undefined
      ? await withClient(options, operation, (client) => locateDeleted(client, name, options.id))
      : { url: options.from, name, topicId: options.id }
  await using source = await openStore(url, '--from', options.storeConfig)
  await using directory = await createTemporaryDirectory('naru-restore-')
  await using scratch = await openStore(`${pathToFileURL(directory.path)}`, 'TMPDIR', undefined)
  const rethrow = (error: unknown): never => {
    if (NaruError.is(error) && error.kafka?.name === 'TOPIC_ALREADY_EXISTS') {
      const message = `Cannot ${operation}: a topic of that name already exists`
      const hint = 'Choose another name with --as, or delete that topic first'
      throw new Failure(kafkaErrors.TOPIC_ALREADY_EXISTS, message, { hint, cause: error })
    }
    throw asStoreFailure(error, operation)
  }
  await withClient(options, operation, async (client) => {
    const ports = { source, scratch, clock: foregroundClock, random: systemRandom }
    const stored = await openStoredTopic(ports, selector, config).catch(rethrow)
    const rows = stored.partitions.map((it, partition) => ({ ...it, topic, partition }))
    if (rows.some(({ expiredCount }) => expiredCount > 0n)) {
      const remedy = 'add -c retention.ms=-1 -c retention.bytes=-1'
      if (!validateOnly && !options.allowExpired)
        throw expiredRecordsError(operation, [topic], remedy)
      warn(`some records are past the retention; to keep them, ${remedy}`)
    }
    warnOfLosses(stored, rows)
    const replicationFactor = options.replicas ?? stored.replicationFactor
    const imported = { ...stored, replicationFactor }
    const print = progressPrinter()
    const onProgress = (sizeBytes: number) => print(`copied ${formatBytes(sizeBytes)}`)
    await importTopic(client, topic, imported, { validateOnly, onProgress }).catch(rethrow)
    const subject = `${topic} · ${pluralize(rows.length, 'partition')}`
    const summary = validateOnly
      ? planLine(`restore ${subject}`)
      : successLine(`restored ${subject}`)
    const text = () => `${table(view, rows, 'table')}${summary}${deletionNote(stored)}`
    await printRows(view, rows, { format, text, document: { applied: !validateOnly } })
  })
})

async function locateDeleted(client: Client, name: string, id: string | undefined) {
  const { topicId } = await requireDeletedTopic(client, name, id)
  const [broker] = (await client.admin.cluster.describe()).brokers
  const configs = await client.admin.configs.describe({ kind: 'broker', name: `${broker?.nodeId}` })
  const url = configs.find((it) => it.name === 'naru.remote.storage.url')?.value
  if (!url) throw usageError(`Broker ${broker?.nodeId} has no object store`, 'Name one with --from')
  return { url, name, topicId, isDeleted: true }
}

function deletionNote({ deletedAtMs }: StoredTopic): string {
  if (deletedAtMs === undefined) return ''
  return `  Deleted ${formatTime(deletedAtMs)}. Any records from the end offsets on were not uploaded, and are lost\n`
}

function warnOfLosses({ configs }: StoredTopic, rows: readonly Row[]): void {
  const incomplete = rows.filter(({ isIncomplete }) => isIncomplete).map(formatPartition)
  if (incomplete.length > 0)
    warn(`the store lacks the last records, or all objects, of ${incomplete.join(', ')}`)
  if (configs['remote.log.copy.disable'] === 'true')
    warn('outdated or empty, because remote.log.copy.disable was set')
}
