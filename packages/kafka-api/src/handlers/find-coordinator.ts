import { type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { addressesOf } from '../brokers.ts'
import type { Ports } from '../ports.ts'

type Coordinator = Omit<ResponseOf<typeof apis.findCoordinator>['coordinators'][number], 'key'>

const groupKey = 0

/** Finds coordinators of groups. Refuses transactions and share groups with a fatal error, so that clients do not retry. */
export function findCoordinator(ports: Pick<Ports, 'executor' | 'groups' | 'metadata'>) {
  return defineHandler(apis.findCoordinator, async (request, { apiVersion, listener }) => {
    const find = (key: string) =>
      request.keyType === groupKey
        ? findGroup(key, listener, ports)
        : refused(kafkaErrors.UNSUPPORTED_VERSION, 'Only groups have a coordinator in this version')
    if (apiVersion < 4) {
      return { throttleTimeMs: 0, ...(await find(request.key)), coordinators: [] }
    }
    const coordinators = await ports.executor.query(request.coordinatorKeys, async (key) => ({
      key,
      ...(await find(key)),
    }))
    return { throttleTimeMs: 0, ...refused(kafkaErrors.NONE, null), coordinators }
  })
}

async function findGroup(
  groupId: string,
  listener: string,
  { groups, metadata }: Pick<Ports, 'groups' | 'metadata'>,
): Promise<Coordinator> {
  const found = await groups.find(groupId)
  if (typeof found === 'object') return refused(found, found.description)
  const address = addressesOf(metadata.image, listener).find(({ nodeId }) => nodeId === found)
  if (address === undefined) {
    return refused(kafkaErrors.COORDINATOR_NOT_AVAILABLE, 'The coordinator is not alive')
  }
  const { nodeId, host, port } = address
  return { nodeId, host, port, errorCode: kafkaErrors.NONE.code, errorMessage: null }
}

function refused({ code }: KafkaError, errorMessage: string | null): Coordinator {
  return { nodeId: -1, host: '', port: -1, errorCode: code, errorMessage }
}
