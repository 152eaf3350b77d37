import { DecodeError } from '@naru/base'
import { loadService } from '@naru/proto'
import type { RaftMessage } from '@naru/proto/internal'
import type { MessageBody } from '@naru/raft'
import { expect, it } from 'vitest'
import { frameFromWire, frameToWire } from './frame.ts'
import { raftToWire } from './raft-wire.ts'

const { requestSerialize, requestDeserialize } = loadService('naru.internal.v1.PeerService').Connect
const large = 2n ** 63n - 1n
const position = { index: large, term: 2n }
const data = Buffer.from('data')

function transmit(message: RaftMessage) {
  const bytes = requestSerialize({ frame: { ...frameToWire({}), raft: [message] } })
  return frameFromWire(requestDeserialize(bytes).frame!).raft?.[0]
}

it.each<MessageBody>([
  { type: 'preVote', lastIndex: large, lastTerm: 1n },
  { type: 'preVoteReply', granted: false },
  { type: 'vote', lastIndex: 0n, lastTerm: 1n },
  { type: 'voteReply', granted: true },
  {
    type: 'append',
    prevIndex: 1n,
    prevTerm: 2n,
    commitIndex: 3n,
    entries: [
      { ...position, kind: 'noop' },
      { ...position, kind: 'voters', voters: ['a'] },
      { ...position, kind: 'data', payload: data },
    ],
  },
  { type: 'appendReply', matchIndex: 1n, isRecovering: false, recoveryEpoch: 0 },
  {
    type: 'appendReply',
    matchIndex: 0n,
    isRecovering: true,
    recoveryEpoch: 1,
    rejected: { prevIndex: 3n, hintIndex: 2n, hintTerm: 1n },
  },
  { type: 'heartbeat', commitIndex: 1n, round: 2 },
  { type: 'heartbeat', commitIndex: 1n, round: 2, recoveryTarget: { recoveryEpoch: 3, index: 4n } },
  { type: 'heartbeatReply', round: 2 },
  {
    type: 'snapshot',
    snapshot: { ...position, voters: ['a'] },
    offset: 1,
    data,
    crc: 2 ** 32 - 1,
    isLast: true,
  },
  { type: 'snapshotReply', index: 1n, nextOffset: 2 },
  { type: 'timeoutNow' },
  { type: 'observe' },
  { type: 'redirect', leader: 'c' },
])('$type round-trips through protobuf', (body) => {
  const message = { from: 'a', to: 'b', term: large, ...body }
  expect(transmit(raftToWire(message))).toStrictEqual(message)
})

it.each<[string, Partial<RaftMessage>]>([
  ['no body', {}],
  ['an unsafe integer', { heartbeatReply: { round: `${large}` } }],
  ['no snapshot position', { snapshot: { offset: '0', data, crc: 0, isLast: true } }],
  [
    'an entry without a body',
    {
      append: {
        prevIndex: '0',
        prevTerm: '0',
        commitIndex: '0',
        entries: [{ index: '1', term: '1' }],
      },
    },
  ],
])('rejects a message with %s', (_, body) => {
  expect(() => transmit({ from: 'a', to: 'b', term: '1', toStamp: '0', ...body })).toThrow(
    DecodeError,
  )
})
