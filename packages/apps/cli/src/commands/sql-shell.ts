import { usageError } from '@naru/cli-kit'
import { givenAddress } from '@naru/cli-kit/client'
import {
  Command,
  commandConfigOption,
  examples,
  integer,
  Option,
  profileOption,
  timeoutOption,
} from '@naru/cli-kit/program'
import { registryOption } from '../schemas/registry-options.ts'
import { describeUrl, endpoints } from '../services/endpoints.ts'
import type { SqlEngine } from '../sql/engine.ts'
import { resultPrinter, sqlFormats } from '../sql/result-printer.ts'
import { readScript, runScript } from '../sql/script.ts'
import { ServerConnection } from '../sql/server-connection.ts'
import { ServerEngine } from '../sql/server-engine.ts'
import { runShell } from '../sql/shell.ts'

export const command = new Command('shell')
  .description('run SQL statements, interactively or from a script')
  .addOption(new Option('-e, --execute <sql>', 'statements to run').conflicts('file'))
  .option('-f, --file <path>', 'script to run (default: standard input)')
  .addOption(new Option('--format <format>', 'output format').choices(sqlFormats).default('table'))
  .option('--server <url>', describeUrl('SQL server', endpoints.sql))
  .addOption(commandConfigOption())
  .addOption(profileOption())
  .optionsGroup('Batch options:')
  .option('--batch', 'query the current content of topics, streams and tables with DuckDB')
  .option('--no-catalog', "ignore the SQL server's streams and tables")
  .option('--no-start-checks', 'read a table even if its topic has lost rows')
  .option('-o, --output <file>', 'write the last result to a .parquet or .csv file')
  .option('--memory <MiB>', 'memory for DuckDB before it spills', integer('--memory', 128), 256)
  .option('-b, --bootstrap <address>', 'brokers to connect to (default: localhost:9092 to 9094)')
  .addOption(registryOption())
  .addOption(timeoutOption())
  .addHelpText(
    'after',
    examples(
      'naru sql',
      "naru sql -e 'SELECT * FROM orders EMIT CHANGES' --format json",
      'naru sql -f pipeline.sql',
      "naru sql --batch -e 'SELECT item, sum(price) FROM orders GROUP BY item ORDER BY 2 DESC'",
      "naru sql --batch -e 'SELECT * FROM orders' -o orders.parquet",
    ),
  )

/** Runs a script, or the interactive shell if there is none. */
command.action(async (options) => {
  const script = await readScript(options.execute, options.file)
  if (options.output !== undefined && (!options.batch || script === undefined))
    throw usageError('--output requires --batch, and a query from -e, -f or standard input')
  const printer = resultPrinter(options.format)
  const use = (engine: SqlEngine) =>
    script === undefined ? runShell(engine) : runScript(engine, script)
  const connect = () => new ServerConnection(options)
  if (!options.batch) return use(new ServerEngine(connect(), printer))
  const isDefault = givenAddress(endpoints.sql, options.server, options) === undefined
  const { catalog, startChecks } = options
  const catalogServer = catalog ? { connect, isDefault, startChecks } : undefined
  const { withBatchEngine } = await import('../sql/batch-engine.ts')
  await withBatchEngine(
    { ...options, catalogServer, output: options.output, format: 'table' },
    printer,
    use,
  )
})
