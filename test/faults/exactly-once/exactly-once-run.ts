/** Kills Kafka's exactly-once processors, their leaders and coordinators, and checks the output. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connect } from '@naru/client'
import type { ClusterBroker } from '../../support/cluster-broker.ts'
import { coordinatorOf } from '../../support/coordinator.ts'
import { eventually } from '../../support/eventually.ts'
import { createReplicated, leaderOf, waitForFullIsr } from '../../support/replicated-topic.ts'
import { TestCluster } from '../../support/test-cluster.ts'
import { checkCopy, checkCounts, type OutputRecord, partitions } from './output-checker.ts'
import {
  Feeder,
  input,
  type ProcessorName,
  processorNames,
  readCommitted,
  recordsPerSend,
  startProcessors,
} from './workload.ts'

const settings = {
  'controller.quorum.election.timeout.ms': '1500',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
}
/** A JVM starts slowly on a busy machine. */
const recoveryTimeoutMs = 180_000
const checks = { copier: checkCopy, streams: checkCounts }

export interface RunOptions {
  /** The output directory for the broker and processor logs. */
  readonly directory: string
  /** How long to begin new rounds of kills. There is at least one. */
  readonly durationMs: number
  readonly log: (line: string) => void
}

export interface RunResult {
  readonly kills: Record<ProcessorName | 'leader' | 'coordinator', number>
  readonly inputs: number
  readonly findings: readonly string[]
}

export async function runExactlyOnce(options: RunOptions): Promise<RunResult> {
  await using cluster = await TestCluster.start({ settings })
  try {
    for (const topic of [input, ...processorNames]) {
      await createReplicated(cluster, topic, partitions)
    }
    await using client = await connect(cluster.bootstrap, { retryTimeoutMs: recoveryTimeoutMs })
    const outputs: Outputs = { copier: [], streams: [] }
    const { kills, inputs } = await runWorkload(cluster, client, outputs, options)
    const findings: string[] = []
    for (const name of processorNames) {
      const stored: OutputRecord[] = []
      await readCommitted(client, name, stored, { untilEnd: true })
      for (const [view, output] of Object.entries({ live: outputs[name], stored })) {
        const finding = checks[name](output, inputs)
        if (finding !== undefined) findings.push(`${view} output of ${name}: ${finding}`)
      }
    }
    return { kills, inputs, findings }
  } finally {
    for (const { id, log } of cluster.brokers) {
      writeFileSync(join(options.directory, `broker-${id}.log`), log)
    }
  }
}

type Outputs = Record<ProcessorName, OutputRecord[]>

async function runWorkload(
  cluster: TestCluster,
  client: Client,
  outputs: Outputs,
  { directory, durationMs, log }: RunOptions,
) {
  await using running = new AsyncDisposableStack()
  const feeder = running.use(new Feeder(client))
  const processors = await startProcessors(cluster, client, { directory, log })
  for (const name of processorNames) {
    running.use(processors[name])
    const stop = new AbortController()
    const reading = readCommitted(client, name, outputs[name], { signal: stop.signal })
    running.defer(() => {
      stop.abort()
      return reading
    })
  }

  /** Waits until both processors have committed `count` records. */
  const reach = async (count: number) => {
    for (const name of processorNames) {
      const check = () => outputs[name].length >= count || undefined
      await eventually(`${name} commits ${count} records`, check, recoveryTimeoutMs)
    }
  }
  /** Requires output for input that does not exist yet. */
  const progress = async (after: string) => {
    await reach(feeder.acknowledged + 2 * recordsPerSend)
    log(`${after}: ${outputs.copier.length} copied, ${outputs.streams.length} counted`)
    // Otherwise every kill would directly follow a commit.
    await sleep(Math.random() * 500)
  }
  const kills = { copier: 0, streams: 0, leader: 0, coordinator: 0 }
  const killBroker = async (role: 'leader' | 'coordinator', broker: ClusterBroker) => {
    await broker.kill()
    kills[role]++
    await progress(`killed ${role} ${broker.id}`)
    await broker.start()
    for (const topic of [...processorNames, '__consumer_offsets', '__transaction_state']) {
      await waitForFullIsr(cluster, topic)
    }
  }

  await progress('started')
  const endMs = performance.now() + durationMs
  for (let round = 0; round === 0 || performance.now() < endMs; round++) {
    const target = processorNames[round % processorNames.length]!
    await killBroker('coordinator', await transactionCoordinator(cluster, client, target))
    await killBroker('leader', await leaderOf(cluster, target, round % partitions))
    for (const name of processorNames) {
      await eventually(`${name} runs`, async () => (await processors[name].kill()) || undefined)
      kills[name]++
    }
    await progress('killed both processors')
    // Failovers concentrate the leaders, which would keep markers and verifications local.
    await client.admin.partitions.elect('preferred', null)
  }
  await feeder.stop()
  // Ignore a timeout: the checks report missing records in more detail.
  await reach(feeder.acknowledged).catch(() => {})
  return { kills, inputs: feeder.acknowledged }
}

async function transactionCoordinator(cluster: TestCluster, client: Client, name: ProcessorName) {
  // A listing omits the ids whose coordinator is moving.
  const { transactionalId } = await eventually(`the transactional id of ${name}`, async () => {
    const transactions = await client.admin.transactions.list()
    return transactions.find((each) => each.transactionalId.startsWith(name))
  })
  return coordinatorOf(cluster, transactionalId, 'transaction')
}
