// KIP-152. Versions: 1 session lifetime (KIP-368); 2 flexible.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const saslAuthenticateApi = defineApi({
  key: 36,
  name: 'SaslAuthenticate',
  versions: [0, 2],
  flexibleSince: 2,
  request: s.struct({ authBytes: s.bytes }),
  response: s.struct({
    errorCode: s.int16,
    errorMessage: s.errorMessage,
    authBytes: s.bytes,
    /** 0 if the session does not expire. */
    sessionLifetimeMs: s.since(1, s.int64, 0n),
  }),
})
