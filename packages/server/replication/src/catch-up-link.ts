/**
 * Paces the producers of the partitions that one follower broker is catching up on.
 *
 * Without it, producers that saturate a leader take as much bandwidth for an in-sync follower as
 * TCP leaves for the copy. The logs then grow as fast as they are copied, and the catch-up never
 * ends. A follower that is far behind acknowledges no new batch soon, so this link's backlog is
 * worked off by old records instead: three copied bytes count as two acknowledged ones.
 *
 * Example: a leader can send 10 MB/s, so producers write 5 MB/s for two followers. While one of
 * them catches up, they write 4 MB/s. That follower receives 6 MB/s, and gains 2 MB/s.
 */
import type { TopicId } from '@naru/model'
import { FollowerLink, stallMs } from './follower-link.ts'

const admittedPerCopiedByte = 2 / 3
/** In bytes per millisecond. A slower link would stay full for more than 5 s at a time. */
const minSpeed = 100

export class CatchUpLink extends FollowerLink {
  /**
   * Whether producers wait for this link, which must not be far slower than those to the in-sync
   * followers. If these were never busy enough to be measured, they take nothing from the copy.
   *
   * @param peerLimit Their `minPacingSpeed`, or undefined if the partition has none.
   */
  isPacing(peerLimit: number | undefined, nowMs: number): boolean {
    return peerLimit !== 0 && this.speed(nowMs) >= Math.max(peerLimit ?? 0, minSpeed)
  }

  /** Whether a copy is in progress, and producers write more than it allows. */
  isLimiting(nowMs: number): boolean {
    return this.silentMs(nowMs) <= stallMs && !this.hasRoom(nowMs)
  }

  /**
   * Ignores a batch that was admitted without room, because the link was not pacing. Producers
   * would otherwise have to wait for all those bytes once the follower recovers.
   */
  override charge(topicId: TopicId, bytes: number, nowMs: number): void {
    if (this.hasRoom(nowMs) || this.isWithinShare(topicId, bytes, nowMs))
      super.charge(topicId, bytes, nowMs)
  }

  /** Divides the copied bytes equally among the topics, so that a quiet one stays in its share. */
  onCopied(bytes: number, nowMs: number): void {
    const backlogs = [...this.backlogByTopic].sort(([, a], [, b]) => a - b)
    if (this.silentMs(nowMs) > stallMs) {
      // The backlog may be what an earlier catch-up has left.
      for (const [topicId, backlogBytes] of backlogs) this.release(topicId, backlogBytes, nowMs)
      return
    }
    let remainingBytes = bytes * admittedPerCopiedByte
    for (const [index, [topicId, backlogBytes]] of backlogs.entries()) {
      const partBytes = Math.min(
        backlogBytes,
        Math.floor(remainingBytes / (backlogs.length - index)),
      )
      this.onAcknowledged(topicId, partBytes, nowMs)
      remainingBytes -= partBytes
    }
  }
}
