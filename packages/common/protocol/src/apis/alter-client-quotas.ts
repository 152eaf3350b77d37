// KIP-546. Versions: 1 flexible.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const alterClientQuotasApi = defineApi({
  key: 49,
  name: 'AlterClientQuotas',
  versions: [0, 1],
  flexibleSince: 1,
  request: s.struct({
    entries: s.array(
      s.struct({
        entity: s.array(s.struct({ entityType: s.string, entityName: s.nullableString })),
        ops: s.array(s.struct({ key: s.string, value: s.float64, remove: s.boolean })),
      }),
    ),
    validateOnly: s.boolean,
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    entries: s.array(
      s.struct({
        errorCode: s.int16,
        errorMessage: s.errorMessage,
        entity: s.array(s.struct({ entityType: s.string, entityName: s.nullableString })),
      }),
    ),
  }),
})
