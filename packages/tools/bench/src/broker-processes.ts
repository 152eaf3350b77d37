/** Locates local broker processes and reads their CPU time. */
import { lookup } from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import { basename } from 'node:path'
import { pluralize } from '@naru/base'
import { usageError } from '@naru/cli-kit'
import type { BrokerView } from '@naru/client'
import { cpuSeconds } from './process-usage.ts'
import { findListener, readProcessInfo } from './processes/process-table.ts'

export interface BrokerProcess {
  readonly nodeId: number
  readonly pid: number
}

/**
 * Maps brokers to PIDs. `pids` is in node id order; if undefined, each broker's process is
 * identified by its listening port.
 */
export async function findBrokerProcesses(
  brokers: readonly BrokerView[],
  pids: readonly number[] | undefined,
): Promise<BrokerProcess[]> {
  const sorted = brokers.toSorted((a, b) => a.nodeId - b.nodeId)
  if (pids !== undefined) return explicitProcesses(sorted, pids)
  const processes = await Promise.all(
    sorted.map(async ({ nodeId, host, port }) => {
      const listener = (await isLocalHost(host)) ? findListener(port) : undefined
      return listener === undefined || isProxy(listener.command)
        ? []
        : [{ nodeId, pid: listener.pid }]
    }),
  )
  return processes.flat()
}

/** Cumulative CPU seconds of each process. */
export function cpuOf(processes: readonly BrokerProcess[]): Promise<number[]> {
  return Promise.all(processes.map(({ pid }) => cpuSeconds(pid)))
}

function explicitProcesses(
  brokers: readonly BrokerView[],
  pids: readonly number[],
): BrokerProcess[] {
  if (pids.length !== brokers.length) {
    const message = `Expected ${pluralize(brokers.length, 'broker PID')}, got ${pids.length}`
    throw usageError(message, 'Specify one PID per broker, in node id order')
  }
  const missingPid = pids.find((pid) => readProcessInfo(pid) === undefined)
  if (missingPid !== undefined) throw usageError(`Process ${missingPid} does not exist`)
  return brokers.map(({ nodeId }, index) => ({ nodeId, pid: pids[index] as number }))
}

async function isLocalHost(host: string): Promise<boolean> {
  const localAddresses = Object.values(networkInterfaces()).flatMap((entry = []) =>
    entry.map(({ address }) => address),
  )
  const addresses = await lookup(host, { all: true }).catch(() => [])
  return addresses.some(
    ({ address }) => address.startsWith('127.') || localAddresses.includes(address),
  )
}

/** Docker's proxy listens on behalf of a container and is not the broker. */
function isProxy([program = '']: readonly string[]): boolean {
  return basename(program) === 'docker-proxy'
}
