/** Only reached on listeners without SASL. On the others, the connection handles these APIs. */
import { kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'

const errorCode = kafkaErrors.ILLEGAL_SASL_STATE.code

export const saslHandshake = defineHandler(apis.saslHandshake, () => ({
  errorCode,
  mechanisms: [],
}))

export const saslAuthenticate = defineHandler(apis.saslAuthenticate, (_, { listener }) => ({
  errorCode,
  errorMessage: `Listener ${listener} does not use SASL`,
  authBytes: Buffer.alloc(0),
  sessionLifetimeMs: 0n,
}))
