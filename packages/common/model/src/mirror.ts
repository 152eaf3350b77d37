/**
 * The contract between brokers and offset-preserving mirrors. A mirror topic is read-only for
 * clients until it is promoted. Its state is kept in the topic configs below. See
 * docs/internals/MIRRORING.md.
 */

export const mirrorStateConfig = 'naru.mirror.state'

/**
 * A mirror topic cycles through these states in order. Only `none` accepts ordinary writes.
 * `demoting` is the stored name of a reversal, in which `naru mirror reverse` turns an ordinary
 * topic into a mirror topic.
 */
export const mirrorStates = ['mirroring', 'promoting', 'none', 'demoting'] as const

export type MirrorState = (typeof mirrorStates)[number]

/**
 * Where the logs of a reversed topic end. A request lists the offset of each partition, and the
 * controller stores `OFFSET:LEADER_EPOCH` for each.
 */
export const mirrorTruncationConfig = 'naru.mirror.truncation'

/**
 * `naru topic restore` fills a mirror topic from the object store, and then promotes it. Until
 * then, this config identifies the source, so that an interrupted restore continues only from the
 * same one. The value starts with the id of the source's remote log or backup, and a slash.
 */
export const mirrorOriginConfig = 'naru.mirror.origin'
/**
 * Marks an origin that is a deleted topic of this cluster, whose objects must still be retained.
 */
export const retainedOriginSuffix = '/retained'

/** The definitions of these topic configs. */
export const mirrorKeys = [
  {
    name: mirrorOriginConfig,
    type: 'string',
    default: '',
    synonym: '',
    effect: 'supported',
    documentation:
      'Set by `naru topic restore` until it is complete. Identifies the source of the records, so that an interrupted restore can be continued.',
  },
  {
    name: mirrorStateConfig,
    type: 'string',
    default: 'none',
    synonym: '',
    oneOf: mirrorStates,
    effect: 'supported',
    documentation: 'Set by `naru mirror`. The topic is read-only unless the value is `none`.',
  },
  {
    name: mirrorTruncationConfig,
    type: 'string',
    default: '',
    synonym: '',
    effect: 'supported',
    documentation:
      'Set by `naru mirror reverse`: where each partition was truncated. DescribeConfigs omits it.',
  },
] as const

/**
 * A replica must discard its records from `offset` on, unless its log already has `leaderEpoch` or
 * a later epoch, and thus dates from after the truncation.
 */
export interface MirrorTruncation {
  readonly offset: bigint
  readonly leaderEpoch: number
}

/** Parses the stored value of {@link mirrorTruncationConfig}. The index is the partition. */
export function parseMirrorTruncations(value: string): MirrorTruncation[] {
  return Array.from(value.matchAll(/(\d+):(\d+)/g), ([, offset = '', leaderEpoch]) => {
    return { offset: BigInt(offset), leaderEpoch: Number(leaderEpoch) }
  })
}

/** A Produce request with this transactional id is a mirror append, not a transaction. */
export const mirrorTransactionalId = '__naru_mirror'

/** Bound the CPU time of one mirror append, and the segments that its offsets require. */
export const mirrorAppendLimits = { maxBatches: 10_000, maxOffsets: 2n ** 31n } as const
