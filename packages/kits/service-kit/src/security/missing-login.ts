import { type Client, type ConnectOptions, NaruError } from '@naru/client'
import { isError, kafkaErrors } from '@naru/model'

/**
 * A SASL listener closes the connection of a client that does not log in, just as a broker does
 * when it stops. A service must wait in the second case only. The SASL handshake tells them apart,
 * and needs no credentials.
 *
 * @param error The failure of a client without SASL.
 * @returns A NARU_AUTHENTICATION error if the listener requires a login, and otherwise `error`.
 */
export async function diagnoseMissingLogin(
  error: unknown,
  connect: (options: ConnectOptions) => Promise<Client>,
): Promise<unknown> {
  if (!NaruError.is(error) || error.reason !== 'CONNECTION_LOST') return error
  const missing = new NaruError('NARU_AUTHENTICATION', 'the brokers require a SASL login', {
    reason: 'AUTHENTICATION_FAILED',
    hint: 'Set security.protocol, sasl.mechanism, sasl.username and sasl.password',
  })
  const sasl = { mechanism: 'OAUTHBEARER', token: () => Promise.reject(missing) } as const
  const outcome: unknown = await connect({ sasl }).catch((failure) => failure)
  // A listener without SASL may return the same error code, but offers no mechanism.
  const offersOthers =
    NaruError.is(outcome) &&
    isError(outcome.kafka, kafkaErrors.UNSUPPORTED_SASL_MECHANISM) &&
    outcome.message.includes('the listener offers')
  return outcome === missing || offersOthers ? missing : error
}
