import { usageError } from '@naru/cli-kit'
import { type ServiceEntry, services } from '@naru/launcher/services'
import type { Command } from 'commander'
import { examples } from './command-views.ts'
import { collect, integer } from './options.ts'
import { addSqlShell } from './sql-commands.ts'

export function addServiceCommands(naru: Command): void {
  for (const service of services) {
    const { name, description, defaultPort } = service
    const command = naru.command(name).description(`the ${description}: start`)
    command
      .command('start')
      .description(`run the ${description} in this process`)
      .option('-b, --bootstrap <host:port>', 'brokers to connect to (default: localhost:9092)')
      .option('--host <address>', 'address to listen on (default: 127.0.0.1)')
      .option(
        '--port <port>',
        `port to listen on (default: ${defaultPort})`,
        integer('--port', 0, 65_535),
      )
      .option('-c, --config <file>', 'config file in properties format')
      .option('--set <key=value>', 'config override; may be repeated', collect, [])
      .addHelpText(
        'after',
        examples(`naru ${name} start`, `naru ${name} start -b broker-1:9092 --host 0.0.0.0`),
      )
      .action(async (options) =>
        (await import('../commands/service-start.ts')).serviceStart(service, options),
      )
    if (name === 'sql') addSqlShell(command)
  }
}

export const serviceChoices = [...services.map(({ name }) => name), 'all']

/** Accumulating parser for `--with registry,rest` and `--with all`. */
export function serviceList(text: string, previous: readonly ServiceEntry[] = []): ServiceEntry[] {
  const names = [...text.split(','), ...previous.map(({ name }) => name)]
  const unknown = names.find((name) => !serviceChoices.includes(name))
  if (unknown !== undefined) {
    throw usageError(`Unknown service "${unknown}"`, `Valid services: ${serviceChoices.join(', ')}`)
  }
  return services.filter(({ name }) => names.includes(name) || names.includes('all'))
}
