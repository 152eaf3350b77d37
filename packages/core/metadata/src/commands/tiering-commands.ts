import { kafkaErrors } from '@naru/model'
import { string, struct } from '@naru/protocol'
import { validateTieringEnabled } from '../settings/feature-levels.ts'
import { defineCommand, rejectCommand } from './command-definition.ts'

export const tieringCommands = {
  /** Binds the cluster to an object store, unless it has one. Responds with the one that it has. */
  bindRemoteStore: defineCommand({
    request: struct({ storeId: string }),
    response: struct({ storeId: string }),
    isIdempotent: true,
    decide(image, { storeId }) {
      const disabled = validateTieringEnabled(image)
      if (disabled !== undefined) return rejectCommand(disabled)
      if (storeId === '')
        return rejectCommand(kafkaErrors.INVALID_REQUEST.withMessage('storeId must not be empty'))
      const current = image.remoteStoreId
      if (current !== undefined) return { records: [], response: { storeId: current } }
      return { records: [{ type: 'remoteStore', storeId }], response: { storeId } }
    },
  }),
  /** Rule T9: forgets a deleted remote log, whose prefix is empty. Ignores any other id. */
  confirmRemoteLogDeletion: defineCommand({
    request: struct({ remoteLogId: string }),
    response: struct({}),
    isIdempotent: true,
    decide(image, { remoteLogId }) {
      if (!image.deletedRemoteLogs.has(remoteLogId)) return { records: [], response: {} }
      return { records: [{ type: 'remoteLogDeletionConfirmed', remoteLogId }], response: {} }
    },
  }),
}
