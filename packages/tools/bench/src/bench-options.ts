/** The options that all benchmarks share. */

import { usageError } from '@naru/cli-kit'
import { bootstrapOf, type ConnectionOptions } from '@naru/cli-kit/client'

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

export interface BenchOptions extends ConnectionOptions {
  readonly partitions: number
  readonly replicas?: number
  readonly config?: Readonly<Record<string, string>>
  readonly pid?: readonly number[]
  /** Baseline cluster. Runs alternate between the two clusters. */
  readonly against?: string
  readonly againstConfig?: Readonly<Record<string, string>>
  readonly againstPid?: readonly number[]
  readonly rounds?: number
  /** Milliseconds. */
  readonly warmUp: number
  readonly duration: number
}

export interface WriteOptions extends BenchOptions {
  /** Records per request. */
  readonly batch: number
  /** Record value size in bytes. */
  readonly size: number
  readonly acks: 'all' | 'leader'
  /** Maximum in-flight requests per broker. */
  readonly inFlight?: number
  /** Records per second; unthrottled if undefined. */
  readonly rate?: number
  /** A measurement ends early after this many megabytes. */
  readonly megabytes: number
}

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
