import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { brokerAddresses } from '../brokers.ts'
import type { Ports } from '../ports.ts'

type Coordinator = Omit<ResponseOf<typeof apis.findCoordinator>['coordinators'][number], 'key'>

type FindPorts = Pick<Ports, 'executor' | 'groups' | 'transactions' | 'metadata'>

/** Finds group and transaction coordinators. */
export function findCoordinator(ports: FindPorts) {
  return defineHandler(apis.findCoordinator, async (request, { apiVersion, listener }) => {
    const find = (key: string) => findOne(request.keyType, key, listener, ports)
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

async function findOne(
  keyType: number,
  key: string,
  listener: string,
  { groups, transactions, metadata }: FindPorts,
): Promise<Coordinator> {
  const coordinators = [groups, transactions][keyType]
  if (coordinators === undefined) {
    // A fatal error, so that share consumers do not retry.
    const message = `Coordinator key type must be 0 (group) or 1 (transaction), got ${keyType}`
    return errorResult(kafkaErrors.UNSUPPORTED_VERSION, message)
  }
  const coordinatorId = await coordinators.find(key)
  if (isError(coordinatorId)) return errorResult(coordinatorId, coordinatorId.message)
  const address = brokerAddresses(metadata.image, listener).find(
    ({ nodeId }) => nodeId === coordinatorId,
  )
  if (address === undefined) {
    return errorResult(
      kafkaErrors.COORDINATOR_NOT_AVAILABLE,
      `Coordinator broker ${coordinatorId} is not available on listener ${listener}`,
    )
  }
  const { nodeId, host, port } = address
  return { nodeId, host, port, errorCode: kafkaErrors.NONE.code, errorMessage: null }
}

function errorResult({ code }: KafkaError, errorMessage: string | null): Coordinator {
  return { nodeId: -1, host: '', port: -1, errorCode: code, errorMessage }
}
