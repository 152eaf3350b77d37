import { StartupError } from '@naru/broker/node'
import { configFailure, Failure } from '@naru/cli-kit'
import { ConfigError } from '@naru/model'

/** Converts an error that an operator can fix to a `Failure`, and returns others unchanged. */
export function asStartupFailure(error: unknown): unknown {
  if (error instanceof StartupError) {
    return new Failure(error.code, error.message, { hint: error.hint, cause: error })
  }
  return error instanceof ConfigError ? configFailure(error) : error
}
