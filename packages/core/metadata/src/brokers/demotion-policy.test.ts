import { autoDemotionKey } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { directoryOfBroker, idOf, TestCluster } from '../testing/cluster.ts'
import { DemotionPolicy } from './demotion-policy.ts'
import { wholeBroker } from './demotions.ts'
import type { DiskReport, HealthReport } from './health-report.ts'

const heartbeatMs = 200

/** A controller that receives a heartbeat from each broker five times per second. */
class Controller {
  readonly cluster: TestCluster
  readonly disks = new Map<number, Partial<DiskReport>>()
  readonly links = new Map<number, Partial<HealthReport>>()
  readonly policy: DemotionPolicy
  nowMs = 0

  constructor(size = 3) {
    this.cluster = new TestCluster(...Array.from({ length: size }, (_, index) => index + 1))
    this.policy = new DemotionPolicy(this.cluster.image)
  }

  /** Returns the demotions after `durationMs`. */
  run(durationMs: number): string[] {
    const { cluster, policy } = this
    for (const endMs = this.nowMs + durationMs; this.nowMs < endMs; this.nowMs += heartbeatMs) {
      for (const nodeId of cluster.image.brokers.keys()) {
        for (const command of policy.onReport(nodeId, this.#report(nodeId), this.nowMs)) {
          cluster.runOrThrow(command)
          policy.onCommandSettled(command)
        }
      }
    }
    return [...cluster.image.demotions]
      .flatMap(([nodeId, demotions]) => demotions.map(({ reason }) => `${nodeId} ${reason}`))
      .sort()
  }

  /** Breaks these links, and has every broker probe all others. */
  cut(...pairs: (readonly [number, number])[]): void {
    const nodeIds = [...this.cluster.image.brokers.keys()]
    for (const nodeId of nodeIds) {
      const isCut = (peer: number) =>
        pairs.some((pair) => pair.includes(nodeId) && pair.includes(peer))
      const peers = nodeIds.filter((peer) => peer !== nodeId)
      const reachablePeers = peers.filter((peer) => !isCut(peer))
      this.links.set(nodeId, { reachablePeers, unreachablePeers: peers.filter(isCut) })
    }
  }

  #report(nodeId: number): HealthReport {
    const healthy = { path: '/data', isFull: false, latencyMs: 2, stalledMs: 0 }
    const disk = { directoryId: directoryOfBroker(nodeId), ...healthy, ...this.disks.get(nodeId) }
    const links = { reachablePeers: [], unreachablePeers: [], ...this.links.get(nodeId) }
    // A metadata disk, which stays healthy.
    const metadataDisk = { directoryId: idOf(nodeId), ...healthy }
    return { disks: [disk, metadataDisk], appliedIndex: 0n, ...links }
  }
}

function setAutoDemotion(value: string, broker = '') {
  const changes = [{ name: autoDemotionKey, operation: 'set', value }] as const
  return { type: 'alterBrokerConfig', broker, changes, validateOnly: false } as const
}

describe(autoDemotionKey, () => {
  it('lifts the automatic demotion of a fenced broker, but not that of an operator', () => {
    const controller = new Controller()
    const { cluster } = controller
    for (const reason of ['operator', 'network'] as const) {
      const demotion = { ...wholeBroker, reason }
      cluster.runOrThrow({ type: 'setDemotion', nodeId: 2, demotion, isDemoted: true, cause: '' })
    }
    cluster.runOrThrow({ type: 'fenceBroker', ...cluster.key(2), cause: 'test' })
    cluster.runOrThrow(setAutoDemotion('FALSE'))
    expect(controller.run(400)).toEqual(['2 operator'])
  })

  it('is rejected for one broker, and while a controller could ignore it', () => {
    const { cluster } = new Controller()
    expect(() => cluster.runOrThrow(setAutoDemotion('false', '1'))).toThrow('cluster-wide')
    cluster.image.features.set('naru.version', 14)
    expect(() => cluster.runOrThrow(setAutoDemotion('false'))).toThrow('naru.version >= 15, got 14')
  })
})

const symptoms = [
  ['disk-full', { isFull: true }, 2_200],
  ['disk-hung', { stalledMs: 4_000 }, 1_400],
  ['disk-slow', { latencyMs: 100 }, 5_600],
] as const

describe.each(symptoms)('%s', (reason, symptom, detectionMs) => {
  it('demotes a directory until it has been healthy for 10 s', () => {
    const controller = new Controller()
    controller.disks.set(2, symptom)
    expect(controller.run(detectionMs)).toEqual([`2 ${reason}`])
    expect(controller.run(60_000)).toEqual([`2 ${reason}`])
    controller.disks.clear()
    expect(controller.run(9_800)).toEqual([`2 ${reason}`])
    expect(controller.run(800)).toEqual([])
  })

  it('only warns, for as long, while automatic demotion is disabled', () => {
    const controller = new Controller()
    controller.cluster.runOrThrow(setAutoDemotion('false'))
    controller.disks.set(2, symptom)
    expect(controller.run(detectionMs)).toEqual([])
    controller.disks.clear()
    expect(controller.run(9_800)).toEqual([])
    expect(controller.policy.warningsOf(2)).toEqual([{ reason, directory: '/data' }])
    controller.run(800)
    expect(controller.policy.warningsOf(2)).toEqual([])
  })

  it('demotes no broker if all have it', () => {
    const controller = new Controller()
    for (const nodeId of [1, 2, 3]) controller.disks.set(nodeId, symptom)
    expect(controller.run(60_000)).toEqual([])
  })

  it('demotes no broker if the reports of a shared fault begin and end at different times', () => {
    const controller = new Controller()
    const skewMs = detectionMs - 1_000
    controller.disks.set(1, symptom)
    expect(controller.run(skewMs)).toEqual([])
    controller.disks.set(2, symptom).set(3, symptom)
    expect(controller.run(5_000)).toEqual([])
    controller.disks.delete(1)
    expect(controller.run(skewMs)).toEqual([])
  })

  it('demotes at once when a new controller finds another disk demoted for it', () => {
    const controller = new Controller()
    const demotion = { directoryId: idOf(2), path: '/metadata', reason }
    const command = {
      type: 'setDemotion',
      nodeId: 2,
      demotion,
      isDemoted: true,
      cause: '',
    } as const
    controller.cluster.runOrThrow(command)
    controller.disks.set(2, symptom)
    expect(controller.run(3 * heartbeatMs)).toEqual([`2 ${reason}`, `2 ${reason}`])
  })

  it('keeps the demotion while the broker or all its peers are fenced', () => {
    const controller = new Controller()
    controller.disks.set(2, symptom)
    controller.run(detectionMs)
    controller.cluster.fence(1, 3)
    expect(controller.run(60_000)).toEqual([`2 ${reason}`])
    controller.cluster.unfence(1, 3)
    controller.cluster.fence(2)
    controller.disks.clear()
    expect(controller.run(60_000)).toEqual([`2 ${reason}`])
  })
})

it('gives a disk 3 s to accept records again after all were full', () => {
  const controller = new Controller()
  for (const nodeId of [1, 2, 3]) controller.disks.set(nodeId, { isFull: true })
  controller.run(10_000)
  controller.disks.delete(1)
  expect(controller.run(2_600)).toEqual([])
  controller.disks.delete(2)
  expect(controller.run(1_000)).toEqual(['3 disk-full'])
})

it('does not count a pause of the controller toward the persistence of a diagnosis', () => {
  const controller = new Controller()
  controller.run(1_000)
  controller.disks.set(1, { isFull: true })
  controller.run(heartbeatMs)
  // The other disks fill during the pause, but the first report after it is that of broker 1.
  controller.nowMs += 1_500
  controller.disks.set(2, { isFull: true }).set(3, { isFull: true })
  expect(controller.run(1_000)).toEqual([])
})

describe('slow disks', () => {
  it('are compared with most peers, not with the fastest', () => {
    const controller = new Controller()
    controller.disks.set(1, { latencyMs: 200 }).set(2, { latencyMs: 100 })
    expect(controller.run(60_000)).toEqual([])
  })

  it('are tolerated below 50 ms, and for less than 5 s', () => {
    const controller = new Controller()
    for (let round = 0; round < 10; round++) {
      controller.disks.set(1, { latencyMs: 49 })
      controller.run(1_000)
      controller.disks.set(1, { latencyMs: 900 })
      expect(controller.run(4_600)).toEqual([])
    }
  })

  it('stay demoted just below the limit', () => {
    const controller = new Controller()
    controller.disks.set(1, { latencyMs: 55 })
    controller.run(6_000)
    controller.disks.set(1, { latencyMs: 45 })
    expect(controller.run(60_000)).toEqual(['1 disk-slow'])
  })

  it('are not hung while their peers take as long', () => {
    const controller = new Controller()
    for (const nodeId of [2, 3]) controller.disks.set(nodeId, { latencyMs: 5_000 })
    controller.disks.set(1, { latencyMs: 5_000, stalledMs: 4_900 })
    expect(controller.run(60_000)).toEqual([])
  })
})

describe('broken links', () => {
  it('demote the broker that two connected peers cannot reach', () => {
    const controller = new Controller()
    controller.cut([1, 2], [2, 3])
    // The links of a broker that has just begun to report may have broken while it was down.
    expect(controller.run(4_800)).toEqual([])
    expect(controller.run(600)).toEqual(['2 network'])
  })

  it('keep a broker demoted while only one of its peers runs', () => {
    const controller = new Controller()
    controller.cut([1, 2], [2, 3])
    controller.run(5_400)
    controller.cluster.fence(3)
    expect(controller.run(60_000)).toEqual(['2 network'])
    controller.cut()
    expect(controller.run(11_000)).toEqual([])
  })

  it('are reported to both ends, but demote neither if there is only one', () => {
    const controller = new Controller()
    controller.links.set(1, { unreachablePeers: [2], reachablePeers: [3] })
    controller.links.set(2, { reachablePeers: [3] })
    expect(controller.run(60_000)).toEqual([])
    expect([1, 2, 3].map((id) => controller.policy.unreachablePeersOf(id))).toEqual([[2], [1], []])
  })

  it('demote no broker until its peers have reached each other', () => {
    const controller = new Controller()
    controller.links.set(1, { unreachablePeers: [2, 3] })
    expect(controller.run(60_000)).toEqual([])
    controller.cut([1, 2], [1, 3], [2, 3])
    expect(controller.run(60_000)).toEqual([])
  })

  it('demote exactly the minority that is cut off from all others', async () => {
    const sickSets = fc.integer({ min: 3, max: 7 }).chain((size) => {
      const nodeIds = Array.from({ length: size }, (_, index) => index + 1)
      const sick = fc.subarray(nodeIds, { minLength: 1, maxLength: Math.floor((size - 1) / 2) })
      return fc.tuple(fc.constant(nodeIds), sick, fc.boolean())
    })
    await fc.assert(
      fc.property(sickSets, ([nodeIds, sick, reachEachOther]) => {
        const controller = new Controller(nodeIds.length)
        const peers = nodeIds.filter((id) => !reachEachOther || !sick.includes(id))
        const pairs = sick.flatMap((a) => peers.map((b) => [a, b] as const))
        controller.cut(...pairs.filter(([a, b]) => a !== b))
        expect(controller.run(5_400)).toEqual(sick.map((nodeId) => `${nodeId} network`))
      }),
    )
  })
})

it('doubles the probation with each relapse, and forgets relapses after ten minutes', () => {
  const controller = new Controller()
  const probationSeconds = () => {
    controller.disks.set(1, { isFull: true })
    controller.run(3_000)
    controller.disks.clear()
    let seconds = 0
    while (controller.run(1_000).length > 0) seconds++
    return seconds
  }
  expect(Array.from({ length: 7 }, probationSeconds)).toEqual([10, 20, 40, 80, 160, 320, 320])
  controller.run(601_000)
  expect(probationSeconds()).toBe(10)
})

it("never ends an operator's demotion", () => {
  const controller = new Controller()
  const demotion = { ...wholeBroker, reason: 'operator' } as const
  const command = { type: 'setDemotion', nodeId: 1, demotion, isDemoted: true, cause: '' } as const
  controller.cluster.runOrThrow(command)
  expect(controller.run(60_000)).toEqual(['1 operator'])
})
