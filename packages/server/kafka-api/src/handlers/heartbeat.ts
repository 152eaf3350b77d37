import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { toErrorCode } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

export function heartbeat({ groups }: Pick<Ports, 'groups'>) {
  return defineHandler(apis.heartbeat, async (request) => {
    const error = await groups.execute<undefined>(request.groupId, (coordinator, respond, time) =>
      coordinator.heartbeat(request, respond, time),
    )
    return { errorCode: toErrorCode(error) }
  })
}
