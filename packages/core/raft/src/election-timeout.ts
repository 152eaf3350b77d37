/** Randomized timeouts, which make split votes rare (Raft §5.2). */
import type { Random } from '@naru/base'

/** Returns a timeout that is uniform in [base, 2 * base). */
export function electionTimeoutMs(random: Random, baseMs: number): number {
  return baseMs + (random.uint32() % baseMs)
}

/**
 * Backoff before retrying a failed pre-vote. It can be short, because pre-votes are not disruptive.
 */
export function preVoteTimeoutMs(random: Random, baseMs: number): number {
  return electionTimeoutMs(random, Math.max(1, Math.floor(baseMs / 4)))
}

/** Staggers campaigns by voter rank when several voters detect the leader's exit simultaneously. */
export function rankDelayMs(random: Random, rank: number): number {
  return rank === 0 ? 0 : rank * 15 + (random.uint32() % 10)
}
