import { type ObjectStore, ObjectStoreError } from '@naru/base'
import { LogDirectoryError } from '@naru/log'
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { Loss } from '@naru/remote-log'

/**
 * `FENCED`: a later leader or cluster has the manifest, or it is deleted. `MISSING`, `CORRUPT`: an
 * object is lost. `DIVERGED`: the local log does not continue the remote one.
 */
export type RemoteLogErrorCode = 'FENCED' | 'MISSING' | 'CORRUPT' | 'DIVERGED'

export class RemoteLogError extends Error {
  override readonly name = 'RemoteLogError'
  readonly code: RemoteLogErrorCode
  /** Set if the error is about an object of a partition. */
  readonly loss: Loss | undefined

  constructor(code: RemoteLogErrorCode, message: string, loss?: Loss) {
    super(message)
    this.code = code
    this.loss = loss
  }
}

/** Appends `remedy` to the message of a missing or corrupt object. Keeps any other error. */
export function withRemedy<T>(error: T, remedy: string): T | RemoteLogError {
  const isLoss = error instanceof RemoteLogError && ['MISSING', 'CORRUPT'].includes(error.code)
  if (!isLoss) return error
  return new RemoteLogError(error.code, `${error.message}. ${remedy}`, error.loss)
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

/**
 * The error for a client whose request to a leader has failed. A leader may meet the writes of its
 * successor in the store before it learns of the election. That is a change of leader, and no
 * failure of the storage.
 */
export function toRetriableError({ code, message }: TieringError): KafkaError {
  const isDeposed = code === 'FENCED' || code === 'CONFLICT'
  const kind = isDeposed ? kafkaErrors.NOT_LEADER_OR_FOLLOWER : kafkaErrors.KAFKA_STORAGE_ERROR
  return kind.withMessage(message)
}

const maxRaceAttempts = 20

/**
 * Repeats `attempt` after a conflicting write or a missing object. Another broker, or in a restore
 * the old cluster, may have replaced or deleted the object meanwhile.
 */
export async function retryOnRace<T>(attempt: () => Promise<T>): Promise<T> {
  for (let count = 1; ; count++) {
    try {
      return await attempt()
    } catch (error) {
      const isKnown = error instanceof ObjectStoreError || error instanceof RemoteLogError
      const isRace = isKnown && (error.code === 'CONFLICT' || error.code === 'MISSING')
      if (!isRace || count === maxRaceAttempts) throw error
    }
  }
}

export function supersededError(): RemoteLogError {
  return new RemoteLogError('FENCED', 'Another cluster has taken the store over in the meantime')
}

export function missingError(
  { location }: Pick<ObjectStore, 'location'>,
  key: string,
): RemoteLogError {
  return new RemoteLogError('MISSING', `Object ${location}/${key} is missing`)
}
