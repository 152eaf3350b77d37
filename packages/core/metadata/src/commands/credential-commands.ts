import { kafkaErrors } from '@naru/model'
import { array, int8, string, struct } from '@naru/protocol'
import { scramCredential, scramCredentialKey } from '../access/scram-credentials.ts'
import type { MetadataRecord } from '../records/records.ts'
import { defineCommand, rejectCommand } from './command-definition.ts'

/** Every broker keeps all credentials in memory. */
const maxCredentials = 200_000

export const credentialCommands = {
  /** Applies all changes or none. */
  alterScramCredentials: defineCommand({
    request: struct({
      deletions: array(struct({ name: string, mechanism: int8 })),
      upsertions: array(scramCredential),
    }),
    response: struct({}),
    isIdempotent: false,
    decide(image, { deletions, upsertions }) {
      const isNew = ({ name, mechanism }: { name: string; mechanism: number }) =>
        !image.scramCredentials.has(scramCredentialKey(name, mechanism))
      const missing = deletions.find(isNew)
      if (missing !== undefined) {
        const message = `User ${missing.name} has no credential for the mechanism`
        return rejectCommand(kafkaErrors.RESOURCE_NOT_FOUND.withMessage(message))
      }
      if (image.scramCredentials.size + upsertions.filter(isNew).length > maxCredentials) {
        const message = `A cluster may have at most ${maxCredentials} SCRAM credentials`
        return rejectCommand(kafkaErrors.POLICY_VIOLATION.withMessage(message))
      }
      const records: MetadataRecord[] = [
        ...deletions.map((entry) => ({ type: 'removeScramCredential', ...entry }) as const),
        ...upsertions.map((entry) => ({ type: 'scramCredential', ...entry }) as const),
      ]
      return { records, response: {} }
    },
  }),
}
