// KIP-546. Versions: 1 flexible.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const describeClientQuotasApi = defineApi({
  key: 48,
  name: 'DescribeClientQuotas',
  versions: [0, 1],
  flexibleSince: 1,
  request: s.struct({
    components: s.array(
      s.struct({ entityType: s.string, matchType: s.int8, match: s.nullableString }),
    ),
    /** Excludes entities that have other components too. */
    strict: s.boolean,
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    errorMessage: s.errorMessage,
    entries: s.nullableArray(
      s.struct({
        entity: s.array(s.struct({ entityType: s.string, entityName: s.nullableString })),
        values: s.array(s.struct({ key: s.string, value: s.float64 })),
      }),
    ),
  }),
})
