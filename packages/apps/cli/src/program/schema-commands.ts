import { formats } from '@naru/cli-kit'
import { type Command, Option } from 'commander'
import {
  addClientConfig,
  type CommandLoader,
  defineCommand,
  examples,
  registryOption,
  timeoutOption,
} from './command-views.ts'
import { integer, reference } from './options.ts'

export function addSchemaCommands(naru: Command): void {
  const schema = naru
    .command('schema')
    .description('schemas: register, list, get, check, delete, export, import')
  const command = (usage: string, description: string) =>
    addClientConfig(schema.command(usage))
      .description(description)
      .addOption(registryOption())
      .addOption(timeoutOption())

  const register = command('register <subject> <file>', 'register a schema under a subject')
  define(addSchemaFileOptions(register), () => import('../commands/schema-register.ts'), [
    'naru schema register orders-value order.avsc',
    'naru schema register orders-value order.proto --reference money.proto=money:1',
  ])

  const list = command('list [subject]', 'list subjects, or the versions of one subject')
  list.option('--deleted', 'include soft-deleted versions')
  define(list, () => import('../commands/schema-list.ts'), [
    'naru schema list',
    'naru schema list orders-value --deleted',
  ])

  const get = command('get [subject]', 'print a schema')
    .argument('[version]', 'version number (default: the latest)', integer('version', 1))
    .option('--id <n>', 'select the schema by id', integer('--id', 0))
  define(get, () => import('../commands/schema-get.ts'), [
    'naru schema get orders-value 2',
    'naru schema get --id 7',
  ])

  const check = command('check <subject> <file>', 'fail if a schema is incompatible with a subject')
  define(addSchemaFileOptions(check), () => import('../commands/schema-check.ts'), [
    'naru schema check orders-value order.avsc',
  ])

  const remove = command('delete <subject>', 'soft-delete a subject or one version')
    .argument('[version]', 'version number (default: all)', integer('version', 1))
    .option('--permanent', 'also remove the schemas; records that use them become unreadable')
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  define(remove, () => import('../commands/schema-delete.ts'), [
    'naru schema delete orders-value 2 --yes',
  ])

  command('export', 'print all schemas, ids and configs as JSON')
    .addHelpText('after', examples('naru schema export > schemas.json'))
    .action(async (options) => (await import('../commands/schema-export.ts')).run(options))

  const restore = command('import [file]', 'restore an export with the same ids and versions')
  restore.option('--dry-run', 'print the changes without applying them')
  define(restore, () => import('../commands/schema-import.ts'), [
    'naru schema import schemas.json --registry http://standby:8081',
  ])
}

function define(command: Command, load: CommandLoader, exampleLines: readonly string[]): void {
  defineCommand(command, formats, load, exampleLines)
}

function addSchemaFileOptions(command: Command): Command {
  const type = new Option('--type <type>', 'schema type (default: by .avsc, .json or .proto)')
  return command
    .addOption(type.choices(['avro', 'json', 'protobuf']))
    .option('--reference <name=subject:version>', 'referenced schema; may be repeated', reference)
    .option('--normalize', 'normalize the schema first')
}
