/** The life cycle of a demo: select a cluster, run, and leave the cluster as it should be. */

import { abortable } from '@naru/async'
import { exitCodes, Failure, interruptSignal, messageOf, printHint, warn } from '@naru/cli-kit'
import { clientFailure } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import type { Client } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { keepAlive } from '@naru/platform'
import { connectTo } from './cluster/connection.ts'
import { type DemoCluster, type RunningCluster, replicas } from './cluster/demo-cluster.ts'
import { waitUntilInSync } from './cluster/in-sync.ts'
import { RestoringBrokerControl } from './cluster/restoring-broker-control.ts'
import { type Requirements, selectCluster } from './cluster/select-cluster.ts'
import type { demoCommand } from './demo-command.ts'
import { DemoResources } from './demo-resources.ts'

export interface DemoOptions extends OptionsOf<typeof demoCommand> {
  /** Path of the `naru` script, which runs the temporary brokers. */
  readonly executable: string
}

interface Terminal {
  /** A no-op for machine-readable formats. */
  printProgress(text: string): void
  /** Aborts on Ctrl-C. */
  readonly signal: AbortSignal
}

export interface DemoRun extends Terminal {
  readonly cluster: DemoCluster
  readonly client: Client
  readonly resources: DemoResources
}

type Demo = (run: DemoRun) => Promise<void>

/** Runs `demo` on the selected cluster, once all its brokers are running and in sync. */
export function withDemoCluster(
  options: DemoOptions,
  requirements: Requirements,
  demo: Demo,
): Promise<void> {
  return withTerminal(options, async (terminal) => {
    const { signal } = terminal
    const { running, announcement } = await abortable(selectCluster(options, requirements), signal)
    terminal.printProgress(announcement)
    if (running !== undefined) return borrow(running, terminal, demo)
    const { spareIds = [], isSecure = false } = requirements.temporary ?? {}
    const brokers = replicas + spareIds.length
    const { executable } = options
    await using temporary = await launchTemporaryCluster({
      executable,
      brokers,
      spareIds,
      isSecure,
    })
    const { bootstrap, control, security } = temporary
    const access = { bootstrap, commandConfig: security?.commandConfig }
    await runOn({ ...access, control, nodeIds: control.running, services: {} }, terminal, demo)
  })
}

/** Handles Ctrl-C, and turns errors into failures of the CLI. */
export async function withTerminal(
  { format }: Pick<DemoOptions, 'format'>,
  demo: (terminal: Terminal) => Promise<void>,
): Promise<void> {
  const printProgress = (text: string) => {
    if (format === 'table') process.stdout.write(text)
  }
  const signal = interruptSignal()
  // Skip Node's teardown, which can hang in 24.21 after a child process exits during startup.
  process.on('exit', () => process.exit())
  using _ = keepAlive()
  try {
    await demo({ printProgress, signal })
  } catch (error) {
    // Ctrl-C also terminates brokers that are still starting, which is not a failure.
    if (signal.aborted) throw interrupted()
    const bootstrap = { text: 'localhost', source: "the demo's cluster" }
    throw clientFailure(error, { operation: 'run the demo', bootstrap })
  }
}

async function runOn(cluster: DemoCluster, terminal: Terminal, demo: Demo): Promise<void> {
  const { signal } = terminal
  const client = await connectTo(cluster, { signal })
  try {
    await abortable(waitUntilInSync(client, cluster.nodeIds), signal)
    await demo({ ...terminal, cluster, client, resources: new DemoResources(client, signal) })
  } finally {
    // Records that are still unsent no longer matter, and their brokers may be down.
    await client.destroy()
  }
}

/** However the demo ends, restarts the brokers that it stopped and removes what it created. */
async function borrow(cluster: RunningCluster, terminal: Terminal, demo: Demo): Promise<void> {
  const control = new RestoringBrokerControl(cluster.control)
  let resources: DemoResources | undefined
  const cleanUp = async () => {
    if (terminal.signal.aborted) printHint('Cleaning up; press Ctrl-C again to skip')
    await control[Symbol.asyncDispose]()
    if (resources === undefined) return
    await using client = await connectTo(cluster)
    await waitUntilInSync(client, cluster.nodeIds)
    await resources.remove(client)
  }
  try {
    for (const nodeId of cluster.stoppedIds)
      terminal.printProgress(`Starting broker ${nodeId}, which was down\n`)
    await Promise.all(cluster.stoppedIds.map((nodeId) => control.restart(nodeId)))
    await runOn({ ...cluster, control }, terminal, (run) => {
      resources = run.resources
      return demo(run)
    })
  } catch (error) {
    if (error instanceof Failure && error.reason === 'GUARANTEE_VIOLATED') {
      warn(`everything named after ${resources?.name} is kept for inspection`)
      resources = undefined
    }
    await cleanUp().catch((cause) => warn(`the cleanup is incomplete: ${messageOf(cause)}`))
    throw error
  }
  await cleanUp()
}

function interrupted(): Failure {
  return new Failure('INTERRUPTED', 'The demo was interrupted', {
    exitCode: exitCodes.interrupted,
    hint: 'Any of your brokers that the demo stopped have been restarted',
  })
}
