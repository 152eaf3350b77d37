import { type Gap, GapError } from '@naru/client'
import { SerdeFailure, type Step } from './step-runner.ts'

/** A step that fails, so that the error policy decides whether the task passes the gap. */
export function gapStep(gap: Gap): Step {
  const { topic, partition, offset } = gap
  return {
    position: { topic, partition, offset },
    timestamp: -1,
    payload: () => ({ key: null, value: null, timestamp: -1, headers: [] }),
    run() {
      throw new SerdeFailure('read', new GapError(gap))
    },
  }
}
