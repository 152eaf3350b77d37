// KIP-43. Versions: 1 the tokens follow in SaslAuthenticate, not as bare frames (KIP-152).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const saslHandshakeApi = defineApi({
  key: 17,
  name: 'SaslHandshake',
  versions: [0, 1],
  request: s.struct({ mechanism: s.string }),
  response: s.struct({ errorCode: s.int16, mechanisms: s.array(s.string) }),
})
