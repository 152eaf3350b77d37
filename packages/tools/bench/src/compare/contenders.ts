/**
 * Starts, or connects to, the two clusters of a comparison. The *baseline* is the cluster with
 * which the others are compared.
 */
import { withClient } from '@naru/cli-kit/client'
import { connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import type { BenchTarget } from '../bench-options.ts'
import { commitCache, describeWorkingTree, installCommit, resolveCommit } from '../commits.ts'
import { executable } from '../executable.ts'
import { recoveryTimeoutMs as startupTimeoutMs } from '../partition-stalls.ts'
import { type Pairing, pairingNames, sidesFor } from './pairings.ts'
import { type Contender, withTopic } from './workloads.ts'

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

const maxBrokers = 3

/** Disposal ends the brokers that were started here, and deletes their data. */
export async function startContenders(
  source: Baseline,
  { config = {}, set = {}, timeout, signal }: ContenderOptions,
): Promise<Contenders> {
  await using stack = new AsyncDisposableStack()
  const connectionTo = (bootstrap: string) => ({ bootstrap, format: 'table', timeout }) as const
  const attach = async (
    name: string,
    { bootstrap, control }: Pick<Contender, 'control'> & { bootstrap: string },
    topicConfig = {},
  ): Promise<Contender> => {
    const timeouts = { requestTimeoutMs: timeout, retryTimeoutMs: timeout }
    return {
      client: stack.use(await connect(bootstrap, timeouts)),
      control,
      target: { name, connection: connectionTo(bootstrap), config: topicConfig, pids: undefined },
    }
  }

  let brokers = maxBrokers
  let baseline: Contender
  if ('revision' in source) {
    const hash = resolveCommit(source.revision, 'The baseline')
    const installation = await installCommit(hash, commitCache(), signal)
    const cluster = stack.use(
      await launchTemporaryCluster({ ...installation, brokers, startupTimeoutMs }),
    )
    baseline = await attach(hash.slice(0, 8), cluster)
  } else {
    const { bootstrap } = source
    const described = await withClient(connectionTo(bootstrap), 'reach the baseline', ({ admin }) =>
      admin.cluster.describe(),
    )
    brokers = Math.min(maxBrokers, described.brokers.filter(({ isFenced }) => !isFenced).length)
    baseline = await attach(bootstrap, { bootstrap, control: undefined })
  }

  const settingsOf = () => settingsIn(set)
  const cluster = stack.use(
    await launchTemporaryCluster({ executable, brokers, settingsOf, startupTimeoutMs }),
  )
  const name = [describeWorkingTree(), ...settingsIn(set), ...settingsIn(config)].join(' ')
  const current = await attach(name, cluster, config)
  const pairings =
    'revision' in source
      ? [{ name: 'defaults', baseline, current } as const]
      : await pair(baseline, current, { replicas: brokers, timeout })
  return Object.assign(stack.move(), { baseline, current, pairings, brokers })
}

type TopicOptions = Parameters<typeof withTopic>[1]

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
