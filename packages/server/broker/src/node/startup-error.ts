import { FileSystemError, TransportError } from '@naru/base'
import { MetadataStoreError, SessionError } from '@naru/consensus'
import { LogDirectoryError } from '@naru/log'
import { NewerMetadataError } from '@naru/metadata'
import type { NaruErrorName, Result } from '@naru/model'
import { DirectoryValidationError } from '../storage/validation.ts'

/** A startup failure that an operator can fix, such as a port in use. */
export class StartupError extends Error {
  override readonly name = 'StartupError'
  readonly code: Result<NaruErrorName>
  readonly hint: string | undefined

  constructor(code: StartupError['code'], cause: Error, hint?: string) {
    super(cause.message, { cause })
    this.code = code
    this.hint = hint
  }
}

/** Returns undefined for an unexpected error. */
export function toStartupError(error: unknown): StartupError | undefined {
  if (error instanceof TransportError) {
    const code = error.code === 'EADDRINUSE' ? 'ADDRESS_IN_USE' : 'UNUSABLE_ADDRESS'
    return new StartupError(code, error)
  }
  if (error instanceof FileSystemError || error instanceof LogDirectoryError) {
    return new StartupError('UNUSABLE_DIRECTORY', error)
  }
  if (error instanceof MetadataStoreError || error instanceof DirectoryValidationError) {
    return new StartupError(error.code, error, error.hint)
  }
  if (error instanceof NewerMetadataError) {
    const hint =
      'Run a Naru version that supports the feature levels shown by: naru cluster features'
    return new StartupError('UNSUPPORTED_DIRECTORY', error, hint)
  }
  if (error instanceof SessionError) return new StartupError(error.kafka, error, error.hint)
  return undefined
}
