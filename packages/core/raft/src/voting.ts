/** Vote request handling, shared by all roles (Raft §5.2, §5.4.1; pre-vote: thesis §9.6). */
import type { MessageOf } from './messages.ts'
import type { Replica } from './replica.ts'

/** Responds to a pre-vote without recording a vote. Returns whether it was granted. */
export function handlePreVote(
  replica: Replica,
  message: MessageOf<'preVote'>,
  hasLiveLeader: boolean,
): boolean {
  const granted =
    message.term > replica.term &&
    !hasLiveLeader &&
    !replica.isAbstaining &&
    replica.log.isUpToDate(message.lastIndex, message.lastTerm)
  const term = granted ? message.term : replica.term
  const reply = { type: 'preVoteReply', granted, ...replica.voteMarker } as const
  replica.sendImmediately(message.from, reply, term)
  return granted
}

/**
 * Grants at most one vote per term, and no new vote once a leader is known. Returns whether it was
 * granted.
 */
export function handleVote(
  replica: Replica,
  message: MessageOf<'vote'>,
  leader: string | undefined,
): boolean {
  const canVote = replica.vote === undefined && leader === undefined
  const granted =
    (canVote || replica.vote === message.from) &&
    !replica.isAbstaining &&
    replica.log.isUpToDate(message.lastIndex, message.lastTerm)
  if (granted) replica.castVote(message.from)
  replica.send(message.from, { type: 'voteReply', granted, ...replica.voteMarker })
  return granted
}
