import type { VoterKey } from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import { emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { directoryOfBroker, idOf, TestCluster } from '../testing/cluster.ts'
import { impairedVoters, nextVoterStep, type QuorumState } from './voter-replacement.ts'

const original = (nodeId: number) => ({ nodeId, directoryId: directoryOfBroker(nodeId) })
const replacement = (nodeId: number) => ({ nodeId, directoryId: idOf(2_000 + nodeId) })

let cluster: TestCluster
let voters: VoterKey[]

beforeEach(() => {
  cluster = new TestCluster(1, 2, 3, 4, 5, 6)
  voters = [1, 2, 3, 4, 5].map(original)
})

function startOn({ nodeId, directoryId }: VoterKey): void {
  cluster.fence(nodeId)
  cluster.start(nodeId, { metadataDirectory: directoryId })
  cluster.unfence(nodeId)
}

const impaired = () =>
  impairedVoters(cluster.image, voters, () => false).map((v) => `${v.nodeId} ${v.reason}`)

/** Runs each step on a new controller, which has only a snapshot of the metadata. */
function advance(limit = 20, state: Partial<QuorumState> = {}): string[] {
  const steps: string[] = []
  while (steps.length < limit) {
    const image = emptyImage()
    restoreImage(image, imageRecords(cluster.image))
    const quorum = { voters, isSilent: () => true, isCaughtUp: () => true, ...state }
    const step = nextVoterStep(image, quorum)
    if (step === undefined) break
    const { kind, ...key } = step
    if (kind === 'add') voters.push(key)
    else if (kind === 'remove') voters = voters.filter((v) => v.directoryId !== key.directoryId)
    else cluster.runOrThrow({ type: 'setPendingVoter', ...key, isPending: kind === 'reserve' })
    steps.push(`${kind} ${key.nodeId}`)
  }
  return steps
}

it('replaces one voter at a time across failovers, and reports it until it can vote', () => {
  for (const nodeId of [2, 4, 6]) startOn(replacement(nodeId))
  expect(impaired()).toEqual(['2 replaced', '4 replaced'])
  expect(advance(2)).toEqual(['reserve 2', 'remove 2'])
  expect(impaired()).toEqual(['2 pending', '4 replaced'])
  expect(advance()).toEqual(['add 2', 'release 2', 'reserve 4', 'remove 4', 'add 4', 'release 4'])
  expect(voters).toEqual([...[1, 3, 5].map(original), ...[2, 4].map(replacement)])
  expect(impaired()).toEqual([])
})

it('waits until the old directory is silent, and the new one is active and caught up', () => {
  startOn(replacement(3))
  expect(advance(1, { isSilent: () => false })).toEqual([])
  expect(advance(1, { isCaughtUp: () => false })).toEqual([])
  expect(advance(1)).toEqual(['reserve 3'])
  expect(advance(1, { isSilent: () => false })).toEqual([])
  cluster.fence(3)
  expect(advance()).toEqual([])
})

it('keeps the vote of a directory that returns before its removal', () => {
  startOn(replacement(3))
  advance(1)
  startOn(original(3))
  expect(advance()).toEqual(['release 3'])
  expect(voters).toContainEqual(original(3))
})

it('follows a disk that is replaced again during the replacement', () => {
  startOn(replacement(3))
  advance(3)
  startOn({ nodeId: 3, directoryId: idOf(9) })
  expect(advance()).toEqual(['remove 3', 'add 3', 'release 3'])
  expect(voters.at(-1)).toEqual({ nodeId: 3, directoryId: idOf(9) })
})

it('gives no vote to a node that was removed or unregistered', () => {
  voters.pop()
  startOn(replacement(5))
  startOn(replacement(3))
  expect(advance(2)).toEqual(['reserve 3', 'remove 3'])
  cluster.fence(3)
  cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 3 })
  cluster.start(3)
  cluster.unfence(3)
  expect(advance()).toEqual([])
  expect(impaired()).toEqual([])
})

it('reports a recovering voter', () => {
  expect(impairedVoters(cluster.image, voters, ({ nodeId }) => nodeId === 2)).toEqual([
    { ...original(2), reason: 'recovering' },
  ])
})
