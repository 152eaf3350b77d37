import { type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { brokerAddresses } from '../brokers.ts'
import type { Ports } from '../ports.ts'

type Coordinator = Omit<ResponseOf<typeof apis.findCoordinator>['coordinators'][number], 'key'>

const groupKey = 0

/**
 * Finds group coordinators. Rejects transaction and share keys with a fatal error, so that clients
 * do not retry.
 */
export function findCoordinator(ports: Pick<Ports, 'executor' | 'groups' | 'metadata'>) {
  return defineHandler(apis.findCoordinator, async (request, { apiVersion, listener }) => {
    const find = (key: string) =>
      request.keyType === groupKey
        ? findGroup(key, listener, ports)
        : errorResult(
            kafkaErrors.UNSUPPORTED_VERSION,
            `Unsupported coordinator key type ${request.keyType}: only group coordinators are supported`,
          )
    if (apiVersion < 4) {
      return { ...(await find(request.key)), coordinators: [] }
    }
    const coordinators = await ports.executor.query(request.coordinatorKeys, async (key) => ({
      key,
      ...(await find(key)),
    }))
    return { ...errorResult(kafkaErrors.NONE, null), coordinators }
  })
}

async function findGroup(
  groupId: string,
  listener: string,
  { groups, metadata }: Pick<Ports, 'groups' | 'metadata'>,
): Promise<Coordinator> {
  const coordinatorId = await groups.find(groupId)
  if (typeof coordinatorId === 'object') return errorResult(coordinatorId, coordinatorId.message)
  const address = brokerAddresses(metadata.image, listener).find(
    ({ nodeId }) => nodeId === coordinatorId,
  )
  if (address === undefined) {
    return errorResult(
      kafkaErrors.COORDINATOR_NOT_AVAILABLE,
      `Coordinator broker ${coordinatorId} is not available on listener ${listener}`,
    )
  }
  const { nodeId, host: replica, port } = address
  return { nodeId, host: replica, port, errorCode: kafkaErrors.NONE.code, errorMessage: null }
}

function errorResult({ code }: KafkaError, errorMessage: string | null): Coordinator {
  return { nodeId: -1, host: '', port: -1, errorCode: code, errorMessage }
}
