import { setTimeout as sleep } from 'node:timers/promises'
import { Failure } from '@naru/cli-kit'
import type { Client } from '@naru/client'
import type { BrokerControl } from '@naru/launcher'
import type { Bank } from './bank.ts'
import { transactionalIdOf } from './ledger.ts'
import { recoveryTimeoutMs, type SupervisedProcessor } from './supervised-processor.ts'

export interface Fault {
  readonly round: number
  readonly killed: string
  /** Time from the kill until the affected processor has completed a new commit. */
  readonly resumedMs: number
}

const pollIntervalMs = 100

/** Kills a processor before a commit, then its coordinator, then the processor at any point. */
export async function* injectFaults(
  bank: Bank,
  control: BrokerControl,
  round: number,
): AsyncGenerator<Fault> {
  const { client, processors } = bank
  const index = (round - 1) % processors.length
  const processor = processors[index] as SupervisedProcessor
  const resumed = async (killed: string, atMs = Date.now()): Promise<Fault> => {
    await processor.nextCommit()
    return { round, killed, resumedMs: Date.now() - atMs }
  }
  await Promise.all(processors.map((processor) => processor.nextCommit()))

  await processor.crashBeforeCommit()
  yield await resumed(`processor ${index}, between write and commit`)

  const { coordinator } = await (bank.settings.isTransactional
    ? client.admin.transactions.describe(transactionalIdOf(bank.settings, index))
    : client.admin.groups.describe(bank.settings.name))
  yield await resumed(`broker ${coordinator}, its coordinator`, await control.kill(coordinator))
  await control.restart(coordinator)

  await processor.kill()
  yield await resumed(`processor ${index}, at an arbitrary point`)
  await waitUntilInSync(client, coordinator)
}

async function waitUntilInSync({ admin }: Client, nodeId: number): Promise<void> {
  const deadlineMs = performance.now() + recoveryTimeoutMs
  while (performance.now() < deadlineMs) {
    const partitions = (await admin.listTopics()).flatMap((topic) => topic.partitions)
    if (partitions.every(({ replicas, isr }) => isr.includes(nodeId) || !replicas.includes(nodeId)))
      return
    await sleep(pollIntervalMs)
  }
  throw new Failure(
    'NO_RECOVERY',
    `Broker ${nodeId} did not rejoin the ISR in ${recoveryTimeoutMs / 1000} s`,
  )
}
