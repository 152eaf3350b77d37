/** The contract between brokers and offset-preserving mirrors. See docs/internals/MIRRORING.md. */

export const mirrorStateConfig = 'naru.mirror.state'

/** A mirror topic passes through these states in order. Only `none` accepts ordinary writes. */
export const mirrorStates = ['mirroring', 'promoting', 'none'] as const

export type MirrorState = (typeof mirrorStates)[number]

/** A Produce request with this transactional id is a mirror append, not a transaction. */
export const mirrorTransactionalId = '__naru_mirror'

/** Bound the CPU time of one mirror append, and the segments that its offsets require. */
export const mirrorAppendLimits = { maxBatches: 10_000, maxOffsets: 2n ** 31n } as const
