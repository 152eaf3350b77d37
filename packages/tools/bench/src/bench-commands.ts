/** The options that several benchmarks share. */

import { usageError, type View } from '@naru/cli-kit'
import {
  clientCommand,
  duration,
  integer,
  integerList,
  keyValue,
  listLast,
  Option,
} from '@naru/cli-kit/program'
import { benchView } from './bench-report.ts'

export const benchFormats = ['table', 'wide', 'json', 'ndjson', 'tsv'] as const
export const maxPartitions = 100_000

/** A benchmark that can alternate between two clusters. */
export function comparisonCommand<Row>(name: string, view: View<Row>) {
  return listLast(
    clientCommand(name, view, benchFormats)
      .addOption(replicasOption())
      .option('-c, --config <key=value>', 'topic config; may be repeated', keyValue('--config'))
      .addOption(durationOption('--warm-up <time>', 'warm-up time before each measurement', '2s'))
      .addOption(durationOption('--duration <time>', 'duration of each measurement', '10s'))
      .option(
        '--rounds <n>',
        'number of rounds; medians are reported (default: 1, or 3 with --against)',
        integer('--rounds', 1, 1000),
      )
      .option('--against <address>', 'baseline cluster to compare with, in alternating runs')
      .option(
        '--against-config <key=value>',
        '--config for the baseline cluster',
        keyValue('--against-config'),
      ),
  )
}

/** A benchmark that writes records and also measures the broker processes. */
export function writeCommand(
  name: string,
  defaults: { readonly batch: number; readonly size: number; readonly megabytes: number },
) {
  return comparisonCommand(name, benchView)
    .option('--batch <n>', 'records per request', integer('--batch', 1, 1_000_000), defaults.batch)
    .option('--size <bytes>', 'record value size', integer('--size', 0, 64 << 20), defaults.size)
    .option(
      '--megabytes <n>',
      'maximum data to write per measurement, and per warm-up',
      integer('--megabytes', 1, 1_000_000),
      defaults.megabytes,
    )
    .addOption(
      new Option('--acks <mode>', 'required acknowledgements')
        .choices(['all', 'leader'])
        .default('all'),
    )
    .option(
      '--pid <numbers>',
      'broker PIDs in node id order (default: detected from local ports)',
      integerList('--pid', 1),
    )
    .option(
      '--against-pid <numbers>',
      '--pid for the baseline cluster',
      integerList('--against-pid', 1),
    )
}

export function partitionsOption(partitions: number) {
  return new Option('-p, --partitions <n>', 'partition count of the temporary topic')
    .argParser(integer('--partitions', 1, maxPartitions))
    .default(partitions)
}

export function replicasOption() {
  return new Option(
    '-r, --replicas <n>',
    'replication factor (default: 3, capped at the broker count)',
  ).argParser(integer('--replicas', 1, 32_767))
}

export function rateOption() {
  return new Option(
    '--rate <n>',
    'records per second (open loop); latency is measured from the scheduled send time',
  ).argParser(integer('--rate', 1, 100_000_000))
}

export function inFlightOption() {
  return new Option(
    '--in-flight <n>',
    'maximum in-flight requests per broker (default: 5, or 10000 with --rate)',
  ).argParser(integer('--in-flight', 1, 100_000))
}

/** Returns a parser of a comma-separated list of `names`. */
export function nameList<Name extends string>(option: string, names: readonly Name[]) {
  return (text: string): readonly Name[] =>
    text.split(',').map((entry) => {
      const name = names.find((candidate) => candidate === entry)
      if (name !== undefined) return name
      throw usageError(`${option} must be a list of ${names.join(', ')}, got "${entry}"`)
    })
}

/** The value is in milliseconds. */
export function durationOption<Usage extends `--${string} <time>`>(
  usage: Usage,
  description: string,
  defaultValue: string,
) {
  const parse = duration(usage.replace(' <time>', ''))
  return new Option(usage, description).argParser(parse).default(parse(defaultValue), defaultValue)
}
