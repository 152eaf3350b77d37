import { sleep } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { defineHandler } from '@naru/network'
import { onGroup } from '@naru/pipeline'
import { apis, type ResponseOf } from '@naru/protocol'
import { type LocalReplica, storageError } from '@naru/replicas'
import { mapPartitions } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'

type Topics = ResponseOf<typeof apis.deleteRecords>['topics']
type PartitionResult = Topics[number]['partitions'][number]
type Outcome = Omit<PartitionResult, 'partitionIndex'>
type DeletePorts = Pick<Ports, 'clock' | 'executor' | 'partitions' | 'queueRetention' | 'access'>

/** A queue's position becomes current within moments, unless its coordinator is unavailable. */
const positionWait = { maxMs: 5_000, intervalMs: 100 }

export function deleteRecords(ports: DeletePorts) {
  const { clock, executor, partitions, access } = ports
  return defineHandler(apis.deleteRecords, async (request, context) => {
    const { timeoutMs, options: { force = false, validateOnly = false } = {} } = request
    const startMs = clock.monotonic()
    const guard = {
      deadlineMs: startMs + Math.min(timeoutMs, positionWait.maxMs),
      mayName: (groupId: string) => access?.allows(context, onGroup('DESCRIBE', groupId)) ?? true,
    }
    async function remove(replica: LocalReplica, requested: bigint): Promise<Outcome> {
      const offset = force ? requested : await spareJobs(ports, replica, requested, guard)
      if (isError(offset)) return { ...errorResult(offset), errorMessage: offset.message }
      if (validateOnly) return errorResult(kafkaErrors.NONE)
      const start = await replica.deleteRecords(offset)
      if (isError(start)) return errorResult(start)
      const error = await waitForFollowers(replica, start, startMs + timeoutMs - clock.monotonic())
      return error ? errorResult(error) : { lowWatermark: start, errorCode: kafkaErrors.NONE.code }
    }
    const topics = await mapPartitions(executor.mutate, request.topics, async (name, requested) => {
      const { partitionIndex, offset, proposedOffset = offset } = requested
      const replica = partitions.getLeader(name, partitionIndex)
      const outcome = isError(replica)
        ? errorResult(replica)
        : await remove(replica, validateOnly ? proposedOffset : offset).catch((error: unknown) =>
            errorResult(storageError(error)),
          )
      return { partitionIndex, ...outcome }
    })
    return { topics }
  })
}

/**
 * Returns the offset to delete up to, unless a queue has an unfinished job before it. The high
 * watermark is resolved first, so that a job that arrives during the check is not deleted.
 */
async function spareJobs(
  { clock, queueRetention }: DeletePorts,
  replica: LocalReplica,
  requested: bigint,
  { deadlineMs, mayName }: { deadlineMs: number; mayName(groupId: string): boolean },
): Promise<Result<bigint>> {
  if (!queueRetention.mayHaveQueues(replica.topicId) || !replica.config.isDeletable)
    return requested
  const leader = await replica.open()
  const target = leader?.deletionTarget(requested) ?? kafkaErrors.NOT_LEADER_OR_FOLLOWER
  if (isError(target)) return target
  let job = await queueRetention.oldestJobBefore(replica, target)
  while (job === 'unknown' && clock.monotonic() < deadlineMs) {
    await sleep(clock, positionWait.intervalMs)
    job = await queueRetention.oldestJobBefore(replica, target)
  }
  if (job === undefined) return target
  if (job === 'unknown') {
    const reason = 'a queue could not be checked for unfinished jobs, as its state is unavailable'
    return kafkaErrors.REQUEST_TIMED_OUT.withMessage(reason)
  }
  const queue = mayName(job.groupId) ? `queue ${job.groupId.slice(0, 255)}` : 'a queue'
  const position = `offset ${job.offset} of ${replica.topic}:${replica.partition}`
  return kafkaErrors.POLICY_VIOLATION.withMessage(
    `${queue} has unfinished jobs from ${position} on, which only a forced deletion removes`,
  )
}

/**
 * Waits until the in-sync followers have deleted the records too (KIP-107). Otherwise the leader
 * could crash just after its response, and its successor would serve the records again. A tiered
 * partition need not wait, because a successor gets its start offset from the remote log.
 */
async function waitForFollowers(
  { leaderReplica, remoteLog }: LocalReplica,
  startOffset: bigint,
  timeoutMs: number,
): Promise<KafkaError | undefined> {
  if (remoteLog !== undefined) return undefined
  if (leaderReplica === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  return new Promise((resolve) => leaderReplica.whenDeleted(startOffset, timeoutMs, resolve))
}

function errorResult({ code }: { code: number }): Outcome {
  return { lowWatermark: -1n, errorCode: code }
}
