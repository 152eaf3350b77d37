import type { BrokerControl } from '@naru/launcher'
import { waitUntilInSync } from '../cluster/in-sync.ts'
import type { Fault } from '../faults.ts'
import type { Bank } from './bank.ts'
import { transactionalIdOf } from './ledger.ts'
import type { SupervisedProcessor } from './supervised-processor.ts'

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
  await waitUntilInSync(client, [coordinator])
}
