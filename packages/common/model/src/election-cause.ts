/** Why the log of a partition's leader is not known to be complete. */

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
 * Whether a disaster has left the partition to whichever log remains. Such a cause outlasts an
 * unclean election, which only picks that log.
 */
export function isDisaster(cause: ElectionCause): boolean {
  return cause === 'quorum-recovery' || cause === 'store'
}
