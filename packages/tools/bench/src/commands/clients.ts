/** Compares client libraries. Each measurement has its own process, with Node's default flags. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { interruptSignal, printHint, printRows, type View } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import { addressesOf, type BenchContext, withNewTopic } from '../bench-context.ts'
import { benchTarget } from '../bench-options.ts'
import { median } from '../bench-stats.ts'
import { clientNames, type Measurement, operations, type Workload } from '../clients/driver.ts'

interface Options
  extends ConnectionOptions,
    Pick<Workload, 'partitions' | 'records' | 'batch' | 'size'> {
  readonly replicas?: number
  readonly rounds: number
}

type Case = Pick<Workload, 'client' | 'operation'>
type Row = Case & { readonly rounds: Measurement[] }

const worker = fileURLToPath(new URL('../clients/main.ts', import.meta.url))

export const view: View<Row> = {
  kind: 'ClientBenchReport',
  name: ({ client }) => client,
  fields: [
    { name: 'operation', type: 'string', value: ({ operation }) => operation },
    { name: 'client', type: 'string', value: ({ client }) => client },
    ...(['recordsPerS', 'recordsPerCpuS'] as const).map((name) => ({
      name,
      type: 'int32',
      value: ({ rounds }: Row) => Math.round(median(rounds.map((round) => round[name]))),
    })),
  ],
}

export async function run(options: Options): Promise<void> {
  const signal = interruptSignal()
  const rows = operations.flatMap((operation) =>
    clientNames.map((client): Row => ({ operation, client, rounds: [] })),
  )
  const measure = async (
    { client, operation }: Case,
    context: BenchContext,
  ): Promise<Measurement> => {
    const workload: Workload = {
      ...options,
      client,
      operation,
      brokers: addressesOf(context),
      topic: context.topic.name,
    }
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [worker, JSON.stringify(workload)],
      { signal },
    )
    return JSON.parse(stdout)
  }
  await withClient(options, 'compare the clients', (client) => {
    const withTopic = <T>(action: (context: BenchContext) => Promise<T>) =>
      withNewTopic(client, benchTarget(options), options, action)
    // All consumers read the same batches, while each producer writes to an empty topic.
    return withTopic(async (populated) => {
      await measure({ client: 'naru', operation: 'produce' }, populated)
      for (let round = 1; round <= options.rounds; round++) {
        for (const row of round % 2 === 0 ? rows.toReversed() : rows) {
          printHint(`round ${round} of ${options.rounds}: ${row.operation} with ${row.client}`)
          const measuring =
            row.operation === 'produce'
              ? withTopic((empty) => measure(row, empty))
              : measure(row, populated)
          row.rounds.push(await measuring)
        }
      }
    })
  })
  await printRows(view, rows, { format: options.format })
}
