/** Runs a demo against a temporary cluster, that of `naru dev` or containers. */

import { abortable } from '@naru/async'
import { exitCodes, Failure, interruptSignal } from '@naru/cli-kit'
import { type ClientConfigOptions, clientConfig, clientFailure } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import { keepAlive } from '@naru/platform'
import { findComposeCluster } from './compose-cluster.ts'
import type { DemoCluster } from './demo-cluster.ts'
import type { demoCommand, secureOption } from './demo-command.ts'
import { DemoContext, type LoadShape, perSecond } from './demo-context.ts'
import { findRunningCluster } from './running-cluster.ts'
import { startTemporaryCluster } from './temporary-cluster.ts'

export interface DemoOptions
  extends ClientConfigOptions,
    OptionsOf<typeof demoCommand>,
    OptionsOf<typeof secureOption> {
  /** Path of the `naru` script, which runs the temporary brokers. */
  readonly executable: string
  /** Further temporary brokers, numbered from 4, which the scenario starts. */
  readonly spareIds?: readonly number[]
  readonly shape?: LoadShape
}

/** The address published by the repository's docker-compose.yml. */
const composeBootstrap = 'localhost:9092'

interface DemoRun<Cluster> {
  readonly cluster: Cluster
  /** A no-op for machine-readable formats. */
  printProgress(text: string): void
  /** Rejects on Ctrl-C without waiting for the task. */
  untilInterrupted<T>(task: Promise<T>): Promise<T>
}

/** Runs a scenario under a load of numbered records. */
export function runDemo(
  options: DemoOptions,
  scenario: (context: DemoContext, printProgress: (text: string) => void) => Promise<void>,
): Promise<void> {
  return withDemoCluster(options, async ({ cluster, printProgress, untilInterrupted }) => {
    await using context = await DemoContext.create(cluster, options.shape)
    printProgress(`${cluster.description} · ${perSecond} numbered records/s, acks=all\n\n`)
    await untilInterrupted(scenario(context, printProgress))
    await context.deleteTopic()
  })
}

export function withDemoCluster(
  options: DemoOptions,
  demo: (run: DemoRun<DemoCluster>) => Promise<void>,
): Promise<void> {
  return withCluster(() => openCluster(options), options, demo)
}

/** Disposes of the cluster however the demo ends, and turns errors into failures of the CLI. */
export async function withCluster<Cluster extends AsyncDisposable>(
  open: () => Promise<Cluster>,
  options: DemoOptions,
  demo: (run: DemoRun<Cluster>) => Promise<void>,
): Promise<void> {
  const printProgress = (text: string) => {
    if (options.format === 'table') process.stdout.write(text)
  }
  const signal = interruptSignal()
  // Skip Node's teardown, which can hang in 24.21 after a child process exits during startup.
  process.on('exit', () => process.exit())
  using _ = keepAlive()
  try {
    await using cluster = await open()
    await demo({
      cluster,
      printProgress,
      untilInterrupted: (task) => abortable(task, signal),
    })
  } catch (error) {
    // Ctrl-C also terminates brokers that are still starting, which is not a failure.
    if (signal.aborted) throw interrupted()
    const text =
      options.bootstrap ?? (options.compose === true ? composeBootstrap : 'temporary cluster')
    const source = options.bootstrap === undefined ? 'the default' : 'from the command line'
    throw clientFailure(error, {
      operation: 'run the demo',
      bootstrap: { text, source },
    })
  }
}

function openCluster(options: DemoOptions): Promise<DemoCluster> {
  const { executable, bootstrap, compose, secure = false } = options
  const security = () => clientConfig(options).security()
  if (compose === true) return findComposeCluster(bootstrap ?? composeBootstrap, security())
  if (bootstrap === undefined) return startTemporaryCluster(executable, secure, options.spareIds)
  return findRunningCluster(bootstrap, security())
}

function interrupted(): Failure {
  return new Failure('INTERRUPTED', 'The demo was interrupted', {
    exitCode: exitCodes.interrupted,
    hint: 'Any of your brokers that the demo stopped have been restarted',
  })
}
