import type { RejectionReason } from '@naru/raft'

/** The local metadata store is locked, corrupt, or belongs to another cluster or node. */
export class MetadataStoreError extends Error {
  override readonly name = 'MetadataStoreError'
  readonly code: 'DIRECTORY_LOCKED' | 'METADATA_CORRUPT' | 'IDENTITY_MISMATCH' | 'APPEND_FAILED'
  readonly directory: string
  readonly hint: string

  constructor(
    code: MetadataStoreError['code'],
    details: { directory: string; message: string; hint: string; cause?: unknown },
  ) {
    super(details.message, { cause: details.cause })
    this.code = code
    this.directory = details.directory
    this.hint = details.hint
  }
}

/** A Raft operation failed. `rejection` holds the reason if the core rejected it. */
export class ConsensusError extends Error {
  override readonly name = 'ConsensusError'
  readonly code: 'NOT_LEADER' | 'REFUSED' | 'LEADERSHIP_LOST' | 'SNAPSHOT_LOST'
  readonly rejection: RejectionReason | undefined

  constructor(code: ConsensusError['code'], message: string, rejection?: RejectionReason) {
    super(message)
    this.code = code
    this.rejection = rejection
  }
}
