import { MissingInputError, type RecordPosition } from '../errors.ts'
import { SerdeFailure, type Step } from './step-runner.ts'

/** A task wanted to read at `offset`, but must continue at `nextOffset`. */
export interface InputGap extends RecordPosition {
  readonly nextOffset: bigint
  /** Whether the topic has replaced the one that the task had read. */
  readonly isRecreated?: boolean
}

function reasonOf({ offset, nextOffset, isRecreated }: InputGap): string {
  if (isRecreated) return 'The topic was deleted and created again, with any unread records'
  return nextOffset > offset
    ? `Offsets ${offset} to ${nextOffset - 1n} were deleted before they were read`
    : 'The partition no longer has that offset: it was truncated, or its topic was created again'
}

/** A step that fails, so that the error policy decides whether the task passes the gap. */
export function gapStep(gap: InputGap): Step {
  const { topic, partition, offset, nextOffset } = gap
  return {
    position: { topic, partition, offset },
    timestamp: -1,
    payload: () => ({ key: null, value: null, timestamp: -1, headers: [] }),
    run() {
      throw new SerdeFailure('read', new MissingInputError(reasonOf(gap), nextOffset))
    },
  }
}
