// KIP-554.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const describeUserScramCredentialsApi = defineApi({
  key: 50,
  name: 'DescribeUserScramCredentials',
  versions: [0, 0],
  flexibleSince: 0,
  /** Null or empty for all users. */
  request: s.struct({ users: s.nullableArray(s.struct({ name: s.string })) }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    errorMessage: s.errorMessage,
    results: s.array(
      s.struct({
        user: s.string,
        errorCode: s.int16,
        errorMessage: s.errorMessage,
        credentialInfos: s.array(s.struct({ mechanism: s.int8, iterations: s.int32 })),
      }),
    ),
  }),
})
