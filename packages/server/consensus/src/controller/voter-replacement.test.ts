import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { directoryOfBroker, idOf, TestCluster } from '@naru/metadata/testing'
import { expect, it } from 'vitest'
import type { RaftNode } from '../quorum/raft-node.ts'
import { replicaKey } from '../quorum/replica-key.ts'
import { VoterReplacement } from './voter-replacement.ts'

const silenceMs = 3_000
const commitMs = 10
const original = (nodeId: number) => ({ nodeId, directoryId: directoryOfBroker(nodeId) })
const [first, second, lost] = [1, 2, 3].map((id) => replicaKey(original(id))) as [
  string,
  string,
  string,
]
const successor = `3/${idOf(9)}`

/** A leader whose broker 3 has just registered on a new disk. Every commit takes `commitMs`. */
function setUp() {
  const clock = new SimulatedClock()
  const cluster = new TestCluster(1, 2, 3)
  cluster.fence(3)
  cluster.start(3, { metadataDirectory: idOf(9) })
  cluster.unfence(3)
  const alive = new Set([second, successor])
  const lastContactMs = new Map<string, number>()
  const raft = {
    voters: [first, second, lost],
    votersAt: () => raft.voters,
    log: { commitIndex: 0n },
    progress: {
      get(key: string) {
        if (alive.has(key)) lastContactMs.set(key, clock.monotonic())
        return { state: 'replicate', lastContactMs: lastContactMs.get(key) ?? 0 }
      },
    },
  }
  const changeVoters: RaftNode['changeVoters'] = (change) => {
    raft.voters =
      'add' in change
        ? [...raft.voters, change.add]
        : raft.voters.filter((key) => key !== change.remove)
    return { index: 0n, applied: clock.sleep(commitMs) }
  }
  const replacement = new VoterReplacement({
    clock,
    logger: silentLogger,
    image: cluster.image,
    node: { raft: raft as unknown as RaftNode['raft'], changeVoters },
    silenceMs,
    submit: (command) => clock.sleep(commitMs).then(() => ({ result: cluster.run(command) })),
  })
  const advance = (ms: number) => clock.drive(clock.sleep(ms))
  const removeLost = () =>
    clock.drive(
      replacement.remove(original(3), async () => {
        if (!raft.voters.includes(lost)) return 'unknownVoter'
        await changeVoters({ remove: lost }).applied
        return undefined
      }),
    )
  return { raft, alive, advance, removeLost, pending: cluster.image.pendingVoters }
}

it('leaves the vote with the old directory while its process responds', async () => {
  const { raft, alive, advance } = setUp()
  alive.add(lost)
  await advance(10 * silenceMs)
  alive.delete(lost)
  await advance(silenceMs / 2)
  expect(raft.voters).toEqual([first, second, lost])
  await advance(silenceMs)
  expect(raft.voters).toEqual([first, second, successor])
})

it('a removal at any moment of a replacement is either final or rejected', async () => {
  const outcomes: unknown[] = []
  for (let delayMs = silenceMs - commitMs / 2; delayMs < silenceMs + 50; delayMs += commitMs) {
    const { raft, advance, removeLost, pending } = setUp()
    await advance(delayMs)
    const rejection = await removeLost()
    await advance(10 * silenceMs)
    expect(raft.voters).toEqual([first, second, ...(rejection === undefined ? [] : [successor])])
    expect(pending.size).toBe(0)
    outcomes.push(rejection)
  }
  // Before the replacement, during the reservation, during the removal, and then too late.
  expect(outcomes.indexOf('unknownVoter')).toBe(3)
})
