import { isError } from '@naru/model'
import { beforeEach, describe, expect, it } from 'vitest'
import type { Command } from '../commands/commands.ts'
import { directoryOfBroker, TestCluster } from '../testing/cluster.ts'
import { BrokerLiveness } from './broker-liveness.ts'
import type { SessionHeartbeat, SessionState } from './broker-session.ts'

/** A controller on broker 1 of brokers 1, 2 and 3. Commands execute synchronously. */
class Harness {
  readonly cluster = new TestCluster(1, 2, 3)
  readonly liveness = new BrokerLiveness(1)
  readonly commands: string[] = []
  probes = 0
  nowMs = 0
  readonly responses = new Map<number, SessionState>()

  constructor() {
    this.liveness.activate(this.cluster.image.brokers.values(), this.nowMs)
    for (const nodeId of [1, 2, 3]) this.heartbeat(nodeId)
    this.commands.length = 0
  }

  heartbeat(nodeId: number, changes: Partial<SessionHeartbeat> = {}): SessionState | undefined {
    this.liveness.heartbeat(
      nodeId,
      {
        brokerEpoch: this.cluster.key(nodeId).brokerEpoch,
        metadataOffset: this.cluster.index,
        wantFence: false,
        wantShutdown: false,
        offlineDirectories: [],
        peersDown: [],
        sequence: 1n,
        ...changes,
      },
      this.nowMs,
    )
    this.#drain()
    return this.responses.get(nodeId)
  }

  /** Advances time while the `alive` brokers send heartbeats. */
  advance(ms: number, alive: readonly number[] = [1, 2, 3]): void {
    const end = this.nowMs + ms
    let nextHeartbeatMs = this.nowMs + 200
    while (true) {
      const nextMs = Math.min(nextHeartbeatMs, this.liveness.deadlineMs ?? end, end)
      this.nowMs = nextMs
      this.liveness.tick(nextMs)
      this.#drain()
      if (nextMs >= nextHeartbeatMs) {
        for (const nodeId of alive) this.heartbeat(nodeId)
        nextHeartbeatMs += 200
      }
      if (nextMs >= end) return
    }
  }

  closeStream(nodeId: number): void {
    this.liveness.onStreamClosed(nodeId, this.incarnation(nodeId), this.nowMs)
    this.#drain()
  }

  handshake(nodeId: number, incarnationId = this.incarnation(nodeId)): void {
    this.liveness.onHandshake(nodeId, incarnationId, this.nowMs)
    this.#drain()
  }

  incarnation(nodeId: number): string {
    return this.cluster.image.brokers.get(nodeId)?.incarnationId ?? ''
  }

  isFenced(nodeId: number): boolean | undefined {
    return this.cluster.image.brokers.get(nodeId)?.isFenced
  }

  #drain(): void {
    for (const output of this.liveness.takeOutputs()) {
      if (output.type === 'probe') this.probes++
      else if (output.type === 'response') this.responses.set(output.nodeId, output.response)
      else this.#execute(output.nodeId, output.command)
    }
  }

  #execute(nodeId: number, command: Command): void {
    const { cluster, liveness } = this
    const cause = 'cause' in command ? ` (${command.cause})` : ''
    this.commands.push(`${command.type} ${nodeId}${cause}`)
    const { brokerEpoch } = cluster.key(nodeId)
    const response = cluster.run(command)
    if (!isError(response)) {
      const { transferable } = response as { transferable: number }
      liveness.onShutdownResult(nodeId, { brokerEpoch, index: cluster.index, transferable })
    }
    for (const broker of cluster.image.brokers.values()) {
      liveness.onBrokerChanged(broker.nodeId, broker, this.nowMs)
    }
    liveness.onCommandSettled(nodeId, brokerEpoch)
    this.#drain()
  }
}

let harness: Harness
beforeEach(() => {
  harness = new Harness()
})

describe('session timeout', () => {
  it('fires at its deadline despite floating-point rounding', () => {
    harness.nowMs = 8_000.137000001
    for (const nodeId of [1, 2, 3]) harness.heartbeat(nodeId)
    harness.liveness.tick(harness.nowMs + 1_950)
    const { deadlineMs = 0 } = harness.liveness
    // A check based on this difference would rearm the timer forever.
    expect(deadlineMs - harness.nowMs).toBeLessThan(2_000)
    harness.liveness.tick(deadlineMs)
    const submitted = harness.liveness.takeOutputs().filter(({ type }) => type === 'submit')
    expect(submitted.map(({ nodeId }) => nodeId)).toEqual([2, 3])
  })

  it('fences after exactly 2 s without heartbeats', () => {
    harness.advance(1_999, [1, 3])
    expect(harness.commands).toEqual([])
    harness.advance(1, [1, 3])
    expect(harness.commands).toEqual(['fenceBroker 2 (session timeout)'])
  })

  it('is preceded by probes once a heartbeat is overdue', () => {
    harness.advance(5_000)
    harness.advance(799, [1, 3])
    expect(harness.probes).toBe(0)
    harness.advance(5_000, [1, 3])
    expect(harness.probes).toBe(12)
  })

  it('is at most doubled for an overdue broker that completes handshakes', () => {
    for (let round = 0; round < 3; round++) {
      harness.advance(1_333, [1, 3])
      harness.handshake(2)
    }
    expect(harness.isFenced(2)).toBe(false)
    harness.advance(1, [1, 3])
    expect(harness.isFenced(2)).toBe(true)
  })

  it('is not extended by a reconnect before a heartbeat is overdue', () => {
    harness.closeStream(2)
    harness.handshake(2)
    harness.advance(1_999, [1, 3])
    expect(harness.isFenced(2)).toBe(false)
    harness.advance(2, [1, 3])
    expect(harness.isFenced(2)).toBe(true)
  })

  it("never fences the controller's own broker", () => {
    harness.advance(10_000, [2, 3])
    harness.closeStream(1)
    harness.advance(1_000, [2, 3])
    expect(harness.commands).toEqual([])
  })

  it('is longer for a broker that is repeatedly late', () => {
    for (let round = 0; round < 3; round++) {
      harness.advance(1_400, [1, 3])
      harness.advance(200, [1, 2, 3])
    }
    harness.advance(2_500, [1, 3])
    expect(harness.commands).toEqual([])
    harness.advance(1_500, [1, 3])
    expect(harness.commands).toEqual(['fenceBroker 2 (session timeout)'])
  })

  it('does not count a pause of the controller', () => {
    harness.nowMs += 10_000
    harness.liveness.paused(10_000)
    harness.liveness.tick(harness.nowMs)
    expect(harness.liveness.takeOutputs()).toEqual([])
    harness.advance(1_999, [1, 3])
    expect(harness.commands).toEqual([])
    harness.advance(1, [1, 3])
    expect(harness.commands).toEqual(['fenceBroker 2 (session timeout)'])
  })
})

describe('closed stream', () => {
  it('fences after a grace period with four probes', () => {
    harness.closeStream(2)
    harness.advance(79, [1, 3])
    expect(harness.probes).toBe(4)
    expect(harness.commands).toEqual([])
    harness.advance(1, [1, 3])
    expect(harness.commands).toEqual(['fenceBroker 2 (connection lost)'])
  })

  it('does not fence a broker that reconnects in time', () => {
    harness.closeStream(2)
    harness.advance(60)
    harness.handshake(2)
    harness.advance(1_000)
    expect(harness.commands).toEqual([])
  })

  it('fences within the grace period once the process is known to have exited', () => {
    harness.closeStream(2)
    harness.advance(20, [1, 3])
    harness.liveness.onProcessExit(2, harness.incarnation(2), harness.nowMs)
    harness.advance(0, [1, 3])
    expect(harness.commands).toEqual(['fenceBroker 2 (connection lost)'])
  })

  it('ignores the exit of another incarnation, or of a broker that has reconnected', () => {
    harness.closeStream(2)
    harness.liveness.onProcessExit(2, 'another', harness.nowMs)
    harness.handshake(2)
    harness.liveness.onProcessExit(2, harness.incarnation(2), harness.nowMs)
    harness.advance(1_000)
    expect(harness.commands).toEqual([])
  })

  it('fences immediately when a new incarnation connects', () => {
    harness.closeStream(2)
    harness.advance(20, [1, 3])
    harness.handshake(2, 'another')
    expect(harness.commands).toEqual(['fenceBroker 2 (connection lost)'])
  })

  it('is ignored for an older incarnation', () => {
    harness.liveness.onStreamClosed(2, 'older', harness.nowMs)
    harness.advance(1_000)
    expect(harness.commands).toEqual([])
  })

  it('fences immediately after a graceful disconnect', () => {
    harness.liveness.onShutdownNotice(2, harness.incarnation(2))
    harness.advance(0)
    expect(harness.commands).toEqual(['fenceBroker 2 (stopped)'])
  })

  it('falls back to the session timeout after three false positives in a minute', () => {
    for (let i = 0; i < 3; i++) {
      harness.closeStream(2)
      harness.advance(80, [1, 3])
      expect(harness.isFenced(2)).toBe(true)
      harness.heartbeat(2)
      expect(harness.isFenced(2)).toBe(false)
    }
    harness.closeStream(2)
    harness.advance(1_000, [1, 3])
    expect(harness.isFenced(2)).toBe(false)
    harness.advance(1_000, [1, 3])
    expect(harness.commands.at(-1)).toBe('fenceBroker 2 (session timeout)')
    harness.heartbeat(2)
    harness.advance(60_000)
    harness.closeStream(2)
    harness.advance(80, [1, 3])
    expect(harness.commands.at(-1)).toBe('fenceBroker 2 (connection lost)')
  })

  it('does not count real crashes as false positives', () => {
    for (let i = 0; i < 5; i++) {
      harness.closeStream(2)
      harness.advance(80, [1, 3])
      expect(harness.isFenced(2)).toBe(true)
      harness.cluster.start(2)
      const broker = harness.cluster.image.brokers.get(2)
      harness.liveness.onBrokerChanged(2, broker, harness.nowMs)
      harness.heartbeat(2)
      expect(harness.isFenced(2)).toBe(false)
    }
  })
})

describe('peer failure reports', () => {
  it('trigger probes but do not fence a connected broker', () => {
    harness.heartbeat(3, { peersDown: [2] })
    harness.liveness.onProbeFailed(2, harness.incarnation(2), harness.nowMs)
    harness.advance(1_000)
    expect(harness.probes).toBe(4)
    expect(harness.commands).toEqual([])
  })
})

describe('a new controller', () => {
  const failOver = () => {
    harness.liveness.activate(harness.cluster.image.brokers.values(), harness.nowMs)
    harness.probes = 0
  }

  it('grants a full session timeout to a broker that responds', () => {
    harness.advance(1_900, [1, 3])
    failOver()
    harness.handshake(2)
    harness.advance(1_999, [1, 3])
    expect(harness.commands).toEqual([])
    harness.advance(1, [1, 3])
    expect(harness.commands).toEqual(['fenceBroker 2 (session timeout)'])
  })

  it('fences after the grace period on connection refused, but not on a missing response', () => {
    failOver()
    harness.advance(10, [])
    harness.liveness.onProbeFailed(2, harness.incarnation(2), harness.nowMs)
    harness.advance(70, [])
    expect(harness.commands).toEqual(['fenceBroker 2 (connection lost)'])
    expect(harness.probes).toBe(8)
  })

  it.each([
    ['during the election', 100, 0],
    ['within the grace period', 30, 45],
    ['a session timeout ago', 2_000, 75],
  ])('counts the grace period of a stream that closed %s', (_, agoMs, remainingMs) => {
    failOver()
    harness.liveness.backdateClose(2, harness.incarnation(2), harness.nowMs - agoMs)
    harness.advance(5, [])
    // The closed stream alone is not enough.
    expect(harness.commands).toEqual([])
    harness.liveness.onProbeFailed(2, harness.incarnation(2), harness.nowMs)
    const graceEndMs = harness.nowMs + remainingMs
    harness.liveness.tick(graceEndMs - 1)
    const isFencing = () => harness.liveness.takeOutputs().some(({ type }) => type === 'submit')
    if (remainingMs > 0) expect(isFencing()).toBe(false)
    harness.liveness.tick(graceEndMs)
    expect(isFencing()).toBe(true)
  })

  it('forgets a closed stream once the broker has reconnected', () => {
    failOver()
    harness.liveness.backdateClose(2, harness.incarnation(2), harness.nowMs - 100)
    harness.handshake(2)
    harness.closeStream(2)
    harness.liveness.onProbeFailed(2, harness.incarnation(2), harness.nowMs)
    harness.advance(79, [])
    expect(harness.commands).toEqual([])
  })

  it('acts on a probe failure that arrives after the grace period', () => {
    failOver()
    harness.advance(300, [3])
    harness.liveness.onProbeFailed(2, harness.incarnation(2), harness.nowMs)
    harness.advance(80, [3])
    expect(harness.commands).toEqual(['fenceBroker 2 (connection lost)'])
  })
})

describe('a fenced broker', () => {
  beforeEach(() => {
    harness.cluster.fence(2)
    harness.liveness.onBrokerChanged(2, harness.cluster.image.brokers.get(2), harness.nowMs)
    harness.commands.length = 0
  })

  it('is unfenced on request once it has caught up to its registration', () => {
    const { brokerEpoch } = harness.cluster.key(2)
    harness.heartbeat(2, { metadataOffset: brokerEpoch - 1n })
    harness.heartbeat(2, { wantFence: true })
    expect(harness.commands).toEqual([])
    expect(harness.heartbeat(2, { metadataOffset: brokerEpoch })?.isFenced).toBe(true)
    expect(harness.commands).toEqual(['unfenceBroker 2'])
    expect(harness.heartbeat(2)?.isFenced).toBe(false)
  })

  it('gets a full session timeout starting when it is unfenced', () => {
    harness.advance(5_000, [1, 3])
    harness.cluster.unfence(2)
    harness.liveness.onBrokerChanged(2, harness.cluster.image.brokers.get(2), harness.nowMs)
    harness.advance(1_999, [1, 3])
    expect(harness.commands).toEqual([])
    harness.advance(1, [1, 3])
    expect(harness.commands).toEqual(['fenceBroker 2 (session timeout)'])
  })

  it('may shut down immediately', () => {
    expect(harness.heartbeat(2, { wantShutdown: true })).toMatchObject({ shouldShutDown: true })
    expect(harness.commands).toEqual([])
  })

  it('must re-register if its epoch is stale', () => {
    expect(harness.heartbeat(2, { brokerEpoch: 0n })).toMatchObject({ isStale: true })
    expect(harness.commands).toEqual([])
  })
})

describe('controlled shutdown', () => {
  it('completes once every other broker has applied the leadership transfers', () => {
    harness.cluster.topic([2, 3])
    harness.heartbeat(2, { wantShutdown: true })
    expect(harness.commands).toEqual(['controlledShutdown 2'])
    expect(harness.cluster.partition.leader).toBe(3)
    const { index } = harness.cluster
    harness.heartbeat(1, { metadataOffset: index })
    harness.heartbeat(3, { metadataOffset: index - 1n })
    expect(harness.heartbeat(2, { wantShutdown: true })?.shouldShutDown).toBe(false)
    harness.heartbeat(3, { metadataOffset: index })
    expect(harness.heartbeat(2, { wantShutdown: true })?.shouldShutDown).toBe(true)
    expect(harness.commands).toEqual(['controlledShutdown 2'])
  })

  it('waits for a live replica to catch up, but not for a fenced one', () => {
    harness.cluster.topic([2, 3], { 'min.insync.replicas': '1' })
    expect(harness.cluster.propose([2])).toBe('0')
    const stop = () => {
      harness.heartbeat(2, { wantShutdown: true })
      for (const nodeId of [1, 3]) harness.heartbeat(nodeId)
      return harness.heartbeat(2, { wantShutdown: true })?.shouldShutDown
    }
    expect(stop()).toBe(false)
    expect(harness.cluster.partition.leader).toBe(2)
    harness.cluster.fence(3)
    harness.liveness.onBrokerChanged(3, harness.cluster.image.brokers.get(3), harness.nowMs)
    harness.heartbeat(3, { wantFence: true })
    expect(stop()).toBe(true)
  })
})

it('a failed directory is reported once', () => {
  const offlineDirectories = [directoryOfBroker(2)]
  harness.heartbeat(2, { offlineDirectories })
  harness.heartbeat(2, { offlineDirectories })
  expect(harness.commands).toEqual(['reportOfflineDirectories 2'])
})

it('keeps one command in flight per broker and defers a concurrent graceful disconnect', () => {
  const { cluster, liveness } = harness
  const key = cluster.key(2)
  const heartbeat = { metadataOffset: 0n, wantFence: false, offlineDirectories: [], peersDown: [] }
  const stop = { ...heartbeat, brokerEpoch: key.brokerEpoch, wantShutdown: true, sequence: 1n }
  const submitted = () => {
    const outputs = liveness.takeOutputs()
    return outputs.flatMap((output) => (output.type === 'submit' ? [output.command.type] : []))
  }
  liveness.heartbeat(2, stop, harness.nowMs)
  liveness.heartbeat(2, stop, harness.nowMs)
  liveness.onShutdownNotice(2, harness.incarnation(2))
  expect(submitted()).toEqual(['controlledShutdown'])
  liveness.onCommandSettled(2, key.brokerEpoch)
  expect(submitted()).toEqual(['fenceBroker'])
})

describe('a broker that lacks committed metadata', () => {
  /** Sends heartbeats for `durationMs`, and returns whether broker 2 is fenced afterwards. */
  function run(harness: Harness, durationMs: number, appliedIndex: () => bigint): boolean {
    for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += 200) {
      harness.advance(200, [3])
      const links = { reachablePeers: [], unreachablePeers: [] }
      harness.heartbeat(2, { health: { disks: [], ...links, appliedIndex: appliedIndex() } })
    }
    return harness.cluster.image.brokers.get(2)?.isFenced === true
  }

  it('is fenced despite its heartbeats, until it applies an entry', () => {
    const harness = new Harness()
    harness.liveness.onCommitted(100n)
    expect(run(harness, 3_800, () => 50n)).toBe(false)
    expect(run(harness, 600, () => 50n)).toBe(true)
    expect(run(harness, 30_000, () => 50n)).toBe(true)
    expect(run(harness, 200, () => 100n)).toBe(false)
  })

  it('is not fenced while it catches up', () => {
    const harness = new Harness()
    harness.liveness.onCommitted(10_000n)
    expect(run(harness, 30_000, () => BigInt(Math.floor(harness.nowMs / 3_000)))).toBe(false)
    expect(harness.commands).toEqual([])
  })
})

it('reports a broker as fenced while its fencing is in flight', () => {
  const harness = new Harness()
  harness.nowMs = 60_000
  harness.liveness.tick(harness.nowMs)
  harness.liveness.takeOutputs()
  expect([harness.heartbeat(2)?.isFenced, harness.isFenced(2)]).toEqual([true, false])
})
