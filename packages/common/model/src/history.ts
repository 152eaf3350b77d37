/**
 * Each restore or quorum recovery starts a new history. Each partition may then end earlier than it
 * did, independently of the others. Every history has its own range of leader epochs, so a client
 * can tell it from any epoch that it sees. Apache Kafka has only history 0.
 */

/** The size of the range of leader epochs that belongs to one history. */
export const LEADER_EPOCHS_PER_HISTORY = 1_000_000

/** The history that a leader epoch belongs to. The unknown epoch, -1, belongs to history 0. */
export function historyOf(leaderEpoch: number): number {
  return Math.floor(Math.max(0, leaderEpoch) / LEADER_EPOCHS_PER_HISTORY)
}

/** The lowest leader epoch of a history. */
export function firstLeaderEpochOf(history: number): number {
  return history * LEADER_EPOCHS_PER_HISTORY
}
