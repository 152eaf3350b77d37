import { exitCodes, Failure } from '@naru/cli-kit'
import type { Path, Problem } from '../state.ts'

/** What the servers have found wrong with a declaration. */
export class Findings {
  readonly problems: Problem[] = []
  /** What the caller may not do, and therefore could not validate. */
  readonly denials: Problem[] = []
  readonly warnings: string[] = []

  /** Records a rejection. Throws any other error, such as a lost connection. */
  add(path: Path, error: unknown, redact = (text: string) => text): void {
    if (!(error instanceof Failure) || isTransient(error)) throw error
    const { reason, message, cause } = error
    const { status } = Object(cause)
    const isDenial = reason.endsWith('_AUTHORIZATION_FAILED') || status === 403
    const list = isDenial ? this.denials : this.problems
    list.push({ path, message: redact(message) })
  }
}

/** Whether a cluster or a service is not available yet. */
export function isTransient(error: Failure): boolean {
  const { isRetriable, status } = Object(error.cause)
  const isUnreachable = [exitCodes.unreachable, exitCodes.timedOut].some(
    (it) => it === error.exitCode,
  )
  return isUnreachable || isRetriable === true || status >= 500
}
