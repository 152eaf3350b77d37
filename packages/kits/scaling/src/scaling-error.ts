import type { NaruErrorName } from '@naru/model'

type Reason = Extract<NaruErrorName, 'PLAN_REJECTED' | 'MOVES_CANCELLED' | 'NOT_DRAINED'>

/** A goal that the cluster cannot reach safely, or that a concurrent change has undone. */
export class ScalingError extends Error {
  override readonly name = 'ScalingError'
  readonly reason: Reason
  /** What the operator can do, if that is more specific than the remedy of `reason`. */
  readonly hint: string | undefined

  constructor(reason: Reason, message: string, { hint }: { readonly hint?: string } = {}) {
    super(message)
    this.reason = reason
    this.hint = hint
  }
}
