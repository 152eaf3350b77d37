import { FileSystemError, TransportError } from '@naru/base'
import { DirectoryValidationError } from '@naru/broker'
import { MetadataStoreError, SessionError } from '@naru/consensus'
import { LogDirectoryError } from '@naru/log'
import { ConfigError } from '@naru/model'
import { configFailure, Failure } from '../failure.ts'

/** Maps common broker startup errors to user-facing failures. */
export function startupFailure(error: unknown): unknown {
  if (error instanceof TransportError) {
    const reason = error.code === 'EADDRINUSE' ? 'ADDRESS_IN_USE' : 'UNUSABLE_ADDRESS'
    return new Failure(reason, error.message, { cause: error })
  }
  if (error instanceof FileSystemError || error instanceof LogDirectoryError) {
    return new Failure('UNUSABLE_DIRECTORY', error.message, { cause: error })
  }
  if (error instanceof MetadataStoreError || error instanceof DirectoryValidationError) {
    const { code, message, hint } = error
    return new Failure(code, message, { hint, cause: error })
  }
  if (error instanceof SessionError) {
    const { kafka, message, hint } = error
    return new Failure(kafka, message, { hint, cause: error })
  }
  return error instanceof ConfigError ? configFailure(error) : error
}
