/**
 * How a partition's leader came to be elected. Except for `clean`, a cause explains why the
 * leader's log may lack committed records.
 */

/** The index is the id on disk: never reorder. The first is what older versions write. */
export const electionCauses = [
  'unknown',
  'clean',
  'operator',
  'topic-config',
  'restored-replicas',
  'quorum-recovery',
  'store',
] as const

export type ElectionCause = (typeof electionCauses)[number]

const descriptions: Readonly<Record<ElectionCause, string>> = {
  unknown: 'cause not recorded',
  clean: 'from the eligible replicas',
  operator: 'requested by an operator',
  'topic-config': 'enabled by the topic config',
  'restored-replicas': 'after the last eligible replica was restored or lost data',
  'quorum-recovery': 'after a quorum recovery',
  store: 'after a restore from the object store',
}

/** A phrase that follows "unclean election, ". The cause of a newer broker is returned as is. */
export function describeElectionCause(cause: string): string {
  const known = electionCauses.find((it) => it === (cause || 'unknown'))
  return known === undefined ? cause : descriptions[known]
}

/**
 * Whether the whole cluster has gone back in time, by a quorum recovery or a restore. A following
 * unclean election keeps such a cause instead of recording its own, because it only picks among the
 * logs that the disaster has left.
 */
export function isDisaster(cause: ElectionCause): boolean {
  return cause === 'quorum-recovery' || cause === 'store'
}
