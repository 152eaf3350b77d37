import { type Command, Option } from 'commander'
import { sqlFormats } from '../sql/result-printer.ts'
import { addClientConfig, examples, registryOption, timeoutOption } from './command-views.ts'
import { integer } from './options.ts'

/** The shell is the default subcommand, so that its options do not apply to `naru sql start`. */
export function addSqlShell(sql: Command): void {
  const shell = sql
    .description('SQL on topics: shell (the default), start')
    .addHelpText('after', '\nSee `naru sql shell --help` for scripts and batch queries.')
    .command('shell', { isDefault: true })
    .description('run SQL statements, interactively or from a script')
    .addOption(new Option('-e, --execute <sql>', 'statements to run').conflicts('file'))
    .option('-f, --file <path>', 'script to run (default: standard input)')
    .addOption(
      new Option('--format <format>', 'output format').choices(sqlFormats).default('table'),
    )
    .addOption(
      new Option('--server <url>', 'SQL server')
        .env('NARU_SQL_URL')
        .default('http://localhost:8088'),
    )
  addClientConfig(shell)
    .optionsGroup('Batch options:')
    .option('--batch', 'query the current content of topics with DuckDB, without a server')
    .option('-o, --output <file>', 'write the last result to a .parquet or .csv file')
    .option('--memory <MiB>', 'memory for DuckDB before it spills', integer('--memory', 128), 256)
    .option('-b, --bootstrap <address>', 'brokers to connect to (default: localhost:9092)')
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
    .action(async (options) => (await import('../commands/sql.ts')).run(options))
}
