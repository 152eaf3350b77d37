import { type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import type { Ports } from '../ports.ts'

const noProducerId = -1n

/**
 * Allocates ids for idempotent producers. Rejects a transactional id with a fatal error, so that
 * clients do not retry.
 */
export function initProducerId({ producerIds }: Pick<Ports, 'producerIds'>) {
  return defineHandler(apis.initProducerId, async (request) => {
    if (request.transactionalId !== null) return errorResponse(kafkaErrors.UNSUPPORTED_VERSION)
    // The previous id and epoch must be set together (KIP-360). Non-transactional producers always
    // get a new id.
    const hasId = request.producerId !== noProducerId
    if (hasId !== (request.producerEpoch !== -1)) return errorResponse(kafkaErrors.INVALID_REQUEST)
    const producerId = await producerIds.allocate()
    // The controller is unavailable; producers retry on this error.
    if (typeof producerId === 'object')
      return errorResponse(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
    return { errorCode: kafkaErrors.NONE.code, producerId, producerEpoch: 0 }
  })
}

function errorResponse({ code }: KafkaError) {
  return { errorCode: code, producerId: noProducerId, producerEpoch: -1 }
}
