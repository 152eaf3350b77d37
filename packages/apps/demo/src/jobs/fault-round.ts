import type { Client } from '@naru/client'
import type { BrokerControl } from '@naru/launcher'
import { waitUntilInSync } from '../cluster/in-sync.ts'
import type { Fault } from '../faults.ts'
import type { JobQueue } from './job-queue.ts'

/** Kills a worker in the middle of a job, then the queue's leader, then another worker. */
export async function* injectFaults(
  { client, control, queue }: { client: Client; control: BrokerControl; queue: JobQueue },
  round: number,
): AsyncGenerator<Fault> {
  const resumed = async (killed: string, atMs = Date.now()): Promise<Fault> => {
    await queue.nextDelivery()
    return { round, killed, resumedMs: Date.now() - atMs }
  }
  const killWorker = async () =>
    resumed(`a worker, during job ${await queue.workers.killDuringSlowJob()}`)
  await queue.nextDelivery()
  yield await killWorker()

  const leader = await queue.leader()
  yield await resumed(`broker ${leader}, the queue's leader`, await control.kill(leader))
  await control.restart(leader)

  yield await killWorker()
  await waitUntilInSync(client, [leader])
}
