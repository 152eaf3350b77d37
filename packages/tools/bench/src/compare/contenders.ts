/** Starts, or connects to, the clusters of a comparison. */
import { withClient } from '@naru/cli-kit/client'
import { connect } from '@naru/client'
import { launchTemporaryCluster, type TemporaryClusterOptions } from '@naru/launcher'
import type { BenchTarget } from '../bench-options.ts'
import { commitCache, describeWorkingTree, installCommit, resolveCommit } from '../commits.ts'
import { executable } from '../executable.ts'
import { recoveryTimeoutMs as startupTimeoutMs } from '../partition-stalls.ts'
import { type Pairing, pairingNames, sidesFor } from './pairings.ts'
import { type Contender, type TopicOptions, withTopic } from './workloads.ts'

export type Baseline = { readonly revision: string } | { readonly bootstrap: string }

export interface ContenderOptions {
  /** Topic and broker configs of the working tree's cluster. */
  readonly config?: BenchTarget['config']
  readonly set?: Readonly<Record<string, string>>
  /** Milliseconds. */
  readonly timeout: number
  readonly signal: AbortSignal
}

export interface Contenders extends AsyncDisposable {
  readonly baseline: Contender
  readonly current: Contender
  /** Only the defaults if the baseline is a commit, which flushes as the working tree does. */
  readonly pairings: readonly Pairing<Contender>[]
  /** The size of the temporary clusters, and the replication factor. */
  readonly brokers: number
}

type LaunchOptions = ContenderOptions & Pick<TemporaryClusterOptions, 'brokers' | 'settingsOf'>

export const maxBrokers = 3

/** Disposal ends the brokers that were started here, and deletes their data. */
export async function startContenders(
  source: Baseline,
  options: ContenderOptions,
): Promise<Contenders> {
  await using stack = new AsyncDisposableStack()
  let brokers = maxBrokers
  let baseline: Contender
  if ('revision' in source) {
    baseline = await launchContender(stack, source.revision, { ...options, brokers })
  } else {
    const { bootstrap } = source
    brokers = Math.min(maxBrokers, (await describeBrokers(bootstrap, options)).length)
    baseline = await attachContender(stack, bootstrap, { bootstrap, control: undefined }, options)
  }
  const current = await launchContender(stack, undefined, { ...options, brokers })
  const pairings =
    'revision' in source
      ? [{ name: 'defaults', baseline, current } as const]
      : await pair(baseline, current, { replicas: brokers, timeout: options.timeout })
  return Object.assign(stack.move(), { baseline, current, pairings, brokers })
}

/** Starts a temporary cluster of a commit, or of the working tree if `revision` is undefined. */
export async function launchContender(
  stack: AsyncDisposableStack,
  revision: string | undefined,
  options: LaunchOptions,
): Promise<Contender> {
  const { brokers, settingsOf = () => [], config = {}, set = {}, signal } = options
  if (revision !== undefined) {
    const hash = resolveCommit(revision, 'The baseline')
    const installation = await installCommit(hash, commitCache(), signal)
    const cluster = stack.use(
      await launchTemporaryCluster({ ...installation, brokers, settingsOf, startupTimeoutMs }),
    )
    return attachContender(stack, hash.slice(0, 8), cluster, options)
  }
  const cluster = stack.use(
    await launchTemporaryCluster({
      executable,
      brokers,
      settingsOf: (nodeId, ports) => [...settingsOf(nodeId, ports), ...settingsIn(set)],
      startupTimeoutMs,
    }),
  )
  const name = [describeWorkingTree(), ...settingsIn(set), ...settingsIn(config)].join(' ')
  const contender = await attachContender(stack, name, cluster, options)
  return { ...contender, target: { ...contender.target, config } }
}

export async function attachContender(
  stack: AsyncDisposableStack,
  name: string,
  { bootstrap, control }: Pick<Contender, 'control'> & { bootstrap: string },
  { timeout }: ContenderOptions,
): Promise<Contender> {
  const timeouts = { requestTimeoutMs: timeout, retryTimeoutMs: timeout }
  return {
    client: stack.use(await connect(bootstrap, timeouts)),
    control,
    target: { name, connection: connectionTo(bootstrap, timeout), config: {}, pids: undefined },
  }
}

/** Returns the unfenced brokers of a running cluster, or explains why it cannot be reached. */
export async function describeBrokers(bootstrap: string, { timeout }: ContenderOptions) {
  const connection = connectionTo(bootstrap, timeout)
  const { brokers } = await withClient(connection, 'reach the baseline', ({ admin }) =>
    admin.cluster.describe(),
  )
  return brokers.filter(({ isFenced }) => !isFenced)
}

function connectionTo(bootstrap: string, timeout: number) {
  return { bootstrap, format: 'table', timeout } as const
}

async function pair(
  baseline: Contender,
  current: Contender,
  options: TopicOptions,
): Promise<Pairing<Contender>[]> {
  const baselineFor = await variantsOf(baseline, options)
  const currentFor = await variantsOf(current, options)
  return pairingNames.map((name) => ({
    name,
    baseline: baselineFor(name),
    current: currentFor(name),
  }))
}

/** Reads the configs of a new topic, which show what the cluster is and whether it flushes. */
async function variantsOf(contender: Contender, options: TopicOptions) {
  const { client, target } = contender
  const configs = await withTopic(contender, options, ({ topic }) =>
    client.admin.configs.describe({ kind: 'topic', name: topic.name }),
  )
  const defaults = Object.fromEntries(configs.map(({ name, value }) => [name, value ?? '']))
  return sidesFor(defaults, (overrides): Contender => {
    const name = [target.name, ...settingsIn(overrides)].join(' ')
    return { ...contender, target: { ...target, name, config: { ...target.config, ...overrides } } }
  })
}

function settingsIn(config: Readonly<Record<string, string>>): string[] {
  return Object.entries(config).map(([key, value]) => `${key}=${value}`)
}
