/** Faults under which a broker keeps running, and how the cluster must react to each. */
import { spawn } from 'node:child_process'
import { availableParallelism } from 'node:os'
import type { DemotionReason } from '@naru/model'
import type { ClusterBroker } from '../../support/cluster-broker.ts'
import type { LoopDisk } from './loop-disk.ts'
import type { RoutedNetwork } from './routed-network.ts'
import { brokerIds } from './secured-cluster.ts'

export interface Target {
  readonly victim: ClusterBroker
  /** The victim's last disk. */
  readonly disk: LoopDisk
  readonly network: RoutedNetwork
  readonly controlGroup: string
}

export interface GrayFault {
  readonly victimId: number
  /** The reason for which the victim may be demoted. No other demotion is allowed. */
  readonly reason?: DemotionReason
  /** The event that must name the victim. */
  readonly detectedBy?: 'brokerDemoted' | 'brokerFenced'
  /** Returns the function that ends the fault. */
  inject(target: Target): Promise<() => unknown>
}

const { witness, oneDisk, twoDisks } = brokerIds
const slowWritesPerSecond = 10
/** Heartbeats are smaller than this, and records are larger. */
export const largePacketBytes = 1_000
const slowDnsMs = 5_000
const busyProcessesPerCore = 8

function diskFaults(victimId: number) {
  const common = { victimId, detectedBy: 'brokerDemoted' } as const
  return {
    full: { ...common, reason: 'disk-full', inject: ({ disk }) => disk.fill() },
    hung: { ...common, reason: 'disk-hung', inject: ({ disk }) => disk.hang() },
    slow: {
      ...common,
      reason: 'disk-slow',
      inject: async ({ disk, controlGroup, victim }) =>
        disk.throttle(controlGroup, victim.process.pid, slowWritesPerSecond),
    },
  } satisfies Record<string, GrayFault>
}

type Route = readonly [from: number, to: number]

const outbound = [witness, oneDisk].map((peer): Route => [twoDisks, peer])
const inbound = [witness, oneDisk].map((peer): Route => [peer, twoDisks])

function dropPackets(routes: readonly Route[], minBytes = 0): GrayFault {
  return {
    victimId: twoDisks,
    async inject({ network }) {
      for (const [from, to] of routes) await network.drop(from, to, minBytes)
      return () => network.heal()
    },
  }
}

const fenced = { reason: 'network', detectedBy: 'brokerFenced' } as const

export const grayFaults = {
  'full-disk': diskFaults(oneDisk).full,
  'hung-disk': diskFaults(oneDisk).hung,
  'slow-disk': diskFaults(oneDisk).slow,
  'full-disk-of-two': diskFaults(twoDisks).full,
  'hung-disk-of-two': diskFaults(twoDisks).hung,
  'slow-disk-of-two': diskFaults(twoDisks).slow,
  isolation: { ...dropPackets([...inbound, ...outbound]), ...fenced },
  'inbound-loss': { ...dropPackets(inbound), ...fenced },
  'outbound-loss': { ...dropPackets(outbound), ...fenced },
  'large-packet-loss': {
    ...dropPackets([...inbound, ...outbound], largePacketBytes),
    reason: 'network',
    detectedBy: 'brokerDemoted',
  },
  'cut-link': dropPackets([
    [twoDisks, oneDisk],
    [oneDisk, twoDisks],
  ]),
  'slow-dns': {
    victimId: twoDisks,
    async inject({ network, victim }) {
      network.dnsDelayMs = slowDnsMs
      await victim.stop()
      await victim.start()
      return () => network.heal()
    },
  },
  'cpu-overload': {
    victimId: twoDisks,
    async inject() {
      const loops = Array.from({ length: busyProcessesPerCore * availableParallelism() }, () =>
        spawn('sh', ['-c', 'while :; do :; done'], { stdio: 'ignore' }),
      )
      return () => {
        for (const loop of loops) loop.kill()
      }
    },
  },
} satisfies Record<string, GrayFault>

export interface Step {
  readonly fault: keyof typeof grayFaults
  /** Whether the victim is the controller when the fault begins. */
  readonly isController: boolean
}

/** Parses `all`, or a list such as `full-disk,isolation:controller`. */
export function parseSteps(list: string): Step[] {
  const names = Object.keys(grayFaults) as Step['fault'][]
  // The controller alternates, which resets the probation. It would double with every demotion.
  const steps = names.flatMap((fault) =>
    [false, true].map((isController) => ({ fault, isController })),
  )
  if (list === 'all') return steps
  return list.split(',').map((name) => {
    const step = steps.find((candidate) => formatStep(candidate) === name)
    if (step === undefined)
      throw new Error(`--gray must be "all" or a list of ${names.join(', ')}, got "${name}"`)
    return step
  })
}

export function formatStep({ fault, isController }: Step): string {
  return isController ? `${fault}:controller` : fault
}
