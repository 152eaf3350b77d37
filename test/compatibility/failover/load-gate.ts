/**
 * Makes the loading of coordinators last as long as a test needs. As a program, this is
 * `naru start` with coordinators that do not finish loading while GATE exists.
 *
 * Usage: node load-gate.ts GATE -c FILE
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestCluster } from '../../support/test-cluster.ts'

export class LoadGate {
  readonly #path: string

  /** Takes effect at the next startup of each broker. The gate is open at first. */
  constructor({ directory, brokers }: TestCluster) {
    this.#path = join(directory, 'load-gate')
    for (const broker of brokers) broker.entryPoint = [import.meta.filename, this.#path]
  }

  close(): void {
    writeFileSync(this.#path, '')
  }

  open(): void {
    rmSync(this.#path)
  }
}

async function main(gate: string, config: string): Promise<void> {
  const { ResidentState } = await import(
    '../../../packages/server/coordinators/src/runtime/resident-state.ts'
  )
  const { load } = ResidentState.prototype
  ResidentState.prototype.load = async function () {
    const loaded = await load.call(this)
    while (existsSync(gate)) await sleep(100, undefined, { ref: false })
    return loaded
  }
  const { runBroker } = await import('../../../packages/apps/cli/src/broker/run-broker.ts')
  const { readConfig } = await import('../../../packages/apps/cli/src/broker/read-config.ts')
  await runBroker(await readConfig({ config, set: [] }))
}

if (import.meta.main) await main(process.argv[2] as string, process.argv[4] as string)
