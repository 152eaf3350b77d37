import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { toErrorCode } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

export function heartbeat({ groups }: Pick<Ports, 'groups'>) {
  return defineHandler(apis.heartbeat, async (request) => {
    const error = await groups.execute<undefined>(request.groupId, (coordinator, respond, time) =>
      coordinator.heartbeat(request, respond, time),
    )
    // As in Kafka. No session expires during a load, and a later heartbeat validates the member.
    const isLoading = isError(error, kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
    return { errorCode: toErrorCode(isLoading ? undefined : error) }
  })
}
