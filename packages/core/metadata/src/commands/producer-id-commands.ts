import { kafkaErrors } from '@naru/model'
import { int32, int64, struct } from '@naru/protocol'
import { defineCommand, rejectCommand } from './command-definition.ts'

/** Ids per allocation. A broker that crashes forfeits the rest of its block. */
const blockSize = 1000
const maxProducerId = 2n ** 63n - 1n

export const producerIdCommands = {
  /** Allocates a block of cluster-wide unique producer ids. */
  allocateProducerIds: defineCommand({
    request: struct({}),
    response: struct({ firstProducerId: int64, count: int32 }),
    isIdempotent: true,
    decide(image) {
      const firstProducerId = image.nextProducerId
      const nextProducerId = firstProducerId + BigInt(blockSize)
      if (nextProducerId > maxProducerId) {
        const message = `Producer ids are exhausted: ${nextProducerId} exceeds ${maxProducerId}`
        return rejectCommand(kafkaErrors.UNKNOWN_SERVER_ERROR.withMessage(message))
      }
      return {
        records: [{ type: 'producerIds', nextProducerId }],
        response: { firstProducerId, count: blockSize },
      }
    },
  }),
}
