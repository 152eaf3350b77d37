/** The options that all benchmarks share. */

import { usageError } from '@naru/cli-kit'
import { bootstrapOf, type ConnectionOptions } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import type {
  comparisonCommand,
  inFlightOption,
  rateOption,
  writeCommand,
} from './bench-commands.ts'

/** A cluster under test. */
export interface BenchTarget {
  /** Display name: the bootstrap address plus any topic config overrides. */
  readonly name: string
  readonly connection: ConnectionOptions
  /** Config of the benchmark topic. */
  readonly config: Readonly<Record<string, string>>
  /** Broker PIDs in node id order. Auto-detected if undefined. */
  readonly pids: readonly number[] | undefined
}

export type BenchOptions = OptionsOf<typeof comparisonCommand> &
  Pick<OptionsOf<typeof writeCommand>, 'pid' | 'againstPid'>

export type WriteOptions = BenchOptions &
  OptionsOf<typeof writeCommand> &
  OptionsOf<typeof rateOption> &
  OptionsOf<typeof inFlightOption>

const defaultComparisonRounds = 3

/** Returns the clusters to measure, baseline first. */
export function benchTargets(options: BenchOptions): BenchTarget[] {
  const { against, config = {}, againstConfig = {}, pid, againstPid } = options
  const primary = benchTarget(options, config, pid)
  if (against === undefined) {
    if (options.againstConfig === undefined && againstPid === undefined) return [primary]
    throw usageError('--against-config and --against-pid require --against')
  }
  return [benchTarget({ ...options, bootstrap: against }, againstConfig, againstPid), primary]
}

export function benchTarget(
  connection: ConnectionOptions,
  config: BenchTarget['config'] = {},
  pids?: BenchTarget['pids'],
): BenchTarget {
  const settings = Object.entries(config).map(([key, value]) => `${key}=${value}`)
  return { name: [bootstrapOf(connection).text, ...settings].join(' '), connection, config, pids }
}

export function roundsOf({ rounds, against }: BenchOptions): number {
  return rounds ?? (against === undefined ? 1 : defaultComparisonRounds)
}
