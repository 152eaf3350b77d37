import { formats } from '@naru/cli-kit'
import { type Command, Option } from 'commander'
import { offsetGrammar } from '../records/offset-range.ts'
import { templateGrammar } from '../records/record-template.ts'
import { defineClientCommand, registryOption } from './command-views.ts'
import { duration, integer, keyValue, offsetRange, template } from './options.ts'

export function addProduce(naru: Command): void {
  const produce = () => import('../commands/produce.ts')
  const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
  const command = naru
    .command('produce <topic> [file]')
    .description('produce one record per line of a file or standard input')
    .option('-k, --key <key>', 'key of every record')
    .addOption(
      new Option(
        '--key-separator <text>',
        'separator between key and value in each line',
      ).conflicts('key'),
    )
    .option(
      '-H, --header <key=value>',
      'header to add to every record; may be repeated',
      keyValue('--header'),
    )
    .option('-p, --partition <n>', 'write to this partition', integer('--partition', 0))
    .addOption(
      new Option('-z, --compression <codec>', 'compression codec').choices(codecs).default('none'),
    )
    .addOption(
      new Option('--tombstone', 'produce a single tombstone (null value) for --key').conflicts(
        'keySeparator',
      ),
    )
    .option('--transactional-id <id>', 'write the whole input in one transaction, or none of it')
    .option(
      '--transaction-timeout <time>',
      'time limit of the transaction (default: 1m)',
      duration('--transaction-timeout'),
    )
  addSchemaOptions(command)
  defineClientCommand(
    command,
    formats.filter((format) => format !== 'wide'),
    produce,
    [
      'echo hello | naru produce orders -k user-7',
      'naru produce orders lines.txt --key-separator : -z zstd',
      'naru produce orders lines.txt --transactional-id import',
    ],
  ).action(async (topic, file, options) => {
    if (options.tombstone === true && options.key === undefined) {
      command.error('--tombstone requires --key')
    }
    if (options.tombstone === true && file !== undefined)
      command.error(`--tombstone cannot be used with an input file, got ${file}`)
    if (options.message !== undefined && options.schema === undefined) {
      command.error('--message requires --schema')
    }
    if (options.transactionTimeout !== undefined && options.transactionalId === undefined)
      command.error('--transaction-timeout requires --transactional-id')
    await (await produce()).run(topic, file, options)
  })
}

function addSchemaOptions(produce: Command): void {
  produce
    .option(
      '--schema <schema>',
      'encode JSON values with a .avsc, .json or .proto file, a schema id, a subject, or "latest"',
    )
    .option('--key-schema <schema>', 'like --schema, for keys')
    .option('--message <name>', 'full name of the Protobuf message of values (default: the first)')
    .addOption(registryOption())
}

export function addConsume(naru: Command): void {
  const consume = () => import('../commands/consume.ts')
  const command = naru
    .command('consume <topic>')
    .description('consume records; follows the topic until interrupted')
    .option(
      '-o, --offset <range>',
      'start offset or range, see below (default: end, or start with --exit)',
      offsetRange,
    )
    .option('-p, --partition <n>', 'read this partition only', integer('--partition', 0))
    .option('-n, --number <n>', 'stop after this many records', integer('--number', 0))
    .option('-e, --exit', 'stop at the current end of the topic')
    .addOption(
      new Option(
        '-g, --group <name>',
        'consume as a member of this group; -o applies to partitions without a committed offset',
      ).conflicts(['partition', 'exit']),
    )
    .addOption(
      new Option('--group-protocol <name>', 'rebalance protocol; consumer is KIP-848')
        .choices(['classic', 'consumer'])
        .default('classic'),
    )
    .addOption(
      new Option('--isolation <level>', 'read_committed hides open and aborted transactions')
        .choices(['read_uncommitted', 'read_committed'])
        .default('read_uncommitted'),
    )
    .option('--rack <name>', 'client rack, for fetching from a follower if the brokers allow it')
    .addOption(
      new Option('-f, --template <text>', 'output template for each record')
        .argParser(template)
        .conflicts(['json', 'format']),
    )
    .option('--raw', 'do not decode records that have a schema')
    .addOption(registryOption())
    .addHelpText('after', `\nOffsets:\n${offsetGrammar}\n\nTemplates:\n${templateGrammar}`)
  defineClientCommand(command, formats, consume, [
    'naru consume orders -o start -n 5',
    "naru consume orders -o @-10m:end -f '%p %o %k %v\\n'",
    'naru consume orders -o start -e --rack eu-west-1a',
    'naru consume orders -g billing -o start -n 3',
  ])
}
