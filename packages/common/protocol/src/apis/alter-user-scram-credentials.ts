// KIP-554.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const alterUserScramCredentialsApi = defineApi({
  key: 51,
  name: 'AlterUserScramCredentials',
  versions: [0, 0],
  flexibleSince: 0,
  request: s.struct({
    deletions: s.array(s.struct({ name: s.string, mechanism: s.int8 })),
    upsertions: s.array(
      s.struct({
        name: s.string,
        mechanism: s.int8,
        iterations: s.int32,
        salt: s.bytes,
        saltedPassword: s.bytes,
      }),
    ),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    results: s.array(
      s.struct({ user: s.string, errorCode: s.int16, errorMessage: s.errorMessage }),
    ),
  }),
})
