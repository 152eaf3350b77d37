import { ObjectStoreError } from '@naru/base'
import { LogDirectoryError } from '@naru/log'

/**
 * `FENCED`: a later leader or cluster has the manifest, or it is deleted. `MISSING`, `CORRUPT`: an
 * object is lost. `DIVERGED`: the local log does not continue the remote one.
 */
export type RemoteLogErrorCode = 'FENCED' | 'MISSING' | 'CORRUPT' | 'DIVERGED'

export class RemoteLogError extends Error {
  override readonly name = 'RemoteLogError'
  readonly code: RemoteLogErrorCode

  constructor(code: RemoteLogErrorCode, message: string) {
    super(message)
    this.code = code
  }
}

/** What the bucket or a disk can cause. Any other error is a bug. */
export type TieringError = RemoteLogError | ObjectStoreError | LogDirectoryError

/** Rethrows a bug. */
export function toTieringError(error: unknown): TieringError {
  const isExpected =
    error instanceof RemoteLogError ||
    error instanceof ObjectStoreError ||
    error instanceof LogDirectoryError
  if (!isExpected) throw error
  return error
}
