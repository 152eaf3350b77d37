import { maxBrokers, maxPort } from '@naru/launcher/ports'
import type { Command } from 'commander'
import { examples } from './command-views.ts'
import { collect, integer } from './options.ts'
import { serviceChoices, serviceList } from './service-commands.ts'

export function addBrokerCommands(naru: Command): void {
  naru
    .command('dev')
    .description('run a local cluster, with data in .naru/')
    .option(
      '-n, --brokers <n>',
      'number of brokers (default: previous value, or 3)',
      integer('--brokers', 1, maxBrokers),
    )
    .option(
      '--port <port>',
      'Kafka port of the first broker (default: previous value, or 9092)',
      integer('--port', 1, maxPort),
    )
    .option('--directory <path>', 'data directory', '.naru')
    .option('--with <services>', `also run services: ${serviceChoices.join(', ')}`, serviceList)
    .option('--no-console', 'do not run the web console')
    .option('--secure', 'create the cluster with TLS, an admin user and ACLs')
    .option('--json', 'print a line of JSON for each event (the default without a terminal)')
    .option('--no-json', 'print text')
    .addHelpText(
      'after',
      examples(
        'naru dev',
        'naru dev -n 1',
        'naru dev --secure',
        'naru dev --port 19092 --directory /tmp/try',
      ),
    )
    .action(async (options) => (await import('../commands/dev.ts')).dev(options))
  naru
    .command('start')
    .description('run one broker in this process')
    .option('-c, --config <file>', 'config file in server.properties format')
    .option('--set <key=value>', 'config override; may be repeated', collect, [])
    .addHelpText(
      'after',
      examples(
        'naru start -c server.properties',
        'naru start --set log.dirs=/data --set listeners=PLAINTEXT://0.0.0.0:9092',
      ),
    )
    .action(async (options) => (await import('../commands/start.ts')).start(options))
}
