import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { brokerExitFailure } from '../dev/broker-exit.ts'
import { planBrokers, writeFiles } from '../dev/broker-specs.ts'
import { bootstrapOf } from '../dev/dev-report.ts'
import { findFreeBasePort } from '../dev/free-port.ts'
import { LocalCluster } from '../dev/local-cluster.ts'
import type { DemoCluster } from './demo-cluster.ts'

const size = 3

/** Starts three brokers on free ports, in a temporary directory that is deleted on disposal. */
export async function startTemporaryCluster(): Promise<DemoCluster> {
  const startedAt = performance.now()
  const directory = mkdtempSync(join(tmpdir(), 'naru-demo-'))
  const specs = planBrokers(directory, [], { count: size, port: await findFreeBasePort(size) })
  writeFiles(specs)
  const control = new LocalCluster(specs)
  const stop = async () => {
    // The data is deleted anyway, so the brokers are killed.
    await control.stopAll(0)
    rmSync(directory, { recursive: true, force: true })
  }
  const outcome = await control.started()
  if (outcome.state === 'ended') {
    await stop()
    throw brokerExitFailure(outcome.exit)
  }
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  return {
    bootstrap: outcome.brokers.map(bootstrapOf).join(','),
    control,
    description: `${size} temporary brokers, ready in ${seconds} s`,
    [Symbol.asyncDispose]: stop,
  }
}
