/** Records client requests and responses in order, and checks independent objects separately. */
import { checkLinearizable, type Model, type Operation, type Verdict } from './linearizability.ts'

interface RecordedOperation<I, O> {
  readonly invokedAt: number
  readonly input: I
  outcome: Operation<I, O>['outcome']
}

/** Settles one operation, once. */
export interface Call<O> {
  ok(output: O): void
  /** Marks the operation as definitely having no effect. */
  failed(): void
}

export class OperationLog<I, O> {
  readonly #operations: RecordedOperation<I, O>[] = []
  /** A logical clock, which orders calls and returns that share a virtual timestamp. */
  #logicalTime = 0

  get operations(): readonly Operation<I, O>[] {
    return this.#operations
  }

  /** Records a call, whose outcome is unknown until it is settled. */
  invoke(input: I): Call<O> {
    const recorded: RecordedOperation<I, O> = {
      invokedAt: this.#logicalTime++,
      input,
      outcome: { kind: 'unknown' },
    }
    this.#operations.push(recorded)
    return {
      ok: (output) => {
        recorded.outcome = { kind: 'ok', returnedAt: this.#logicalTime++, output }
      },
      failed: () => {
        recorded.outcome = { kind: 'failed' }
      },
    }
  }
}

export interface OperationLogVerdict {
  readonly operations: number
  readonly objects: number
  readonly steps: number
  readonly violations: readonly { readonly object: string; readonly detail: string }[]
  /** Objects that exhausted the step budget. An operation log passes only if this is empty. */
  readonly undecided: readonly string[]
}

/** Groups operations by `objectOf` and checks each group. `maxSteps` applies per object. */
export function checkOperations<S, I, O>(
  model: Model<S, I, O>,
  operations: readonly Operation<I, O>[],
  options: { readonly objectOf: (input: I) => string; readonly maxSteps?: number },
): OperationLogVerdict {
  const objects = Map.groupBy(operations, ({ input }) => options.objectOf(input))
  const violations: { object: string; detail: string }[] = []
  const undecided: string[] = []
  let steps = 0
  for (const [object, objectOperations] of objects) {
    const verdict: Verdict = checkLinearizable(model, objectOperations, options.maxSteps)
    steps += verdict.steps
    if (verdict.kind === 'violation') violations.push({ object, detail: verdict.detail })
    if (verdict.kind === 'undecided') undecided.push(object)
  }
  return { operations: operations.length, objects: objects.size, steps, violations, undecided }
}
