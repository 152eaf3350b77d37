/** What an instance keeps for each of its tasks. `task-set.ts` explains and changes the phases. */
import { type CommittedOffset, formatPartition } from '@naru/client'
import type { InputStatus, TaskMetrics } from '../processor/ports.ts'
import type { StreamTask } from '../processor/stream-task.ts'
import type { TaskSpec } from './deployment.ts'
import type { Replica, Restoration } from './local-state.ts'
import type { TaskMarks } from './position-marks.ts'
import type { TaskConsumer } from './task-consumer.ts'

/** The state and the progress of one task of an instance. */
export interface TaskStatus {
  /** `<sub-topology>_<partition>`. */
  readonly id: string
  readonly state: 'standby' | 'restoring' | 'running'
  /** The offsets left to read in the changelogs or, if running, the inputs, plus pending jobs. */
  readonly lag: number | undefined
  /** Since the task started running on this instance. */
  readonly metrics: Readonly<TaskMetrics> | undefined
  /** The event time of each input. Empty unless the task is running and follows event time. */
  readonly inputs: readonly InputStatus[]
}

export interface RestoringPhase {
  readonly state: 'restoring'
  /** Undefined until the transaction of the previous owner has ended. */
  target?: readonly [readonly CommittedOffset[], Restoration, TaskMarks]
}

export interface LocalTask {
  readonly spec: TaskSpec
  readonly replicas: readonly Replica[]
  phase:
    | { readonly state: 'standby' }
    | RestoringPhase
    | { readonly state: 'running'; readonly task: StreamTask; readonly marks: TaskMarks }
}

export function statusOf(tasks: readonly LocalTask[], consumer: TaskConsumer): TaskStatus[] {
  const lags = new Map(
    consumer.assignment.map((source) => [formatPartition(source), consumer.lag(source)]),
  )
  return tasks.map(({ spec, replicas, phase }) => {
    const task = phase.state === 'running' ? phase.task : undefined
    let lag = task?.pendingJobs ?? 0
    const lagByTopic = new Map<string, number>()
    for (const source of task ? spec.inputs : replicas.flatMap(({ sources }) => sources)) {
      // An unknown lag becomes NaN, which makes the total unknown too.
      const left =
        Number(lags.get(formatPartition(source))) + (task?.bufferedRecords(source.topic) ?? 0)
      lag += left
      if (!Number.isNaN(left)) lagByTopic.set(source.topic, left)
    }
    const metrics = task && { ...task.metrics }
    return {
      id: spec.id,
      state: phase.state,
      lag: Number.isNaN(lag) ? undefined : lag,
      metrics,
      inputs: task?.inputs.map((input) => ({ ...input, lag: lagByTopic.get(input.topic) })) ?? [],
    }
  })
}
