import { isIP } from 'node:net'
import { type ChannelOptions, Client, credentials, Metadata } from '@grpc/grpc-js'
import type { Address } from '@naru/base'
import { verificationOptions } from '@naru/platform/tls'
import { formatAddress } from '../connection/diagnosis.ts'
import type { Security } from '../security/security.ts'

/** Creates a client with a connection of its own, and the metadata that authenticates its calls. */
export async function openChannel(
  address: Address,
  security: Security | undefined,
  options: ChannelOptions = {},
): Promise<{ client: Client; metadata: Metadata }> {
  const metadata = new Metadata()
  const authorization = await security?.authorization()
  if (authorization !== undefined) metadata.set('authorization', authorization)
  const tls = await security?.tls()
  const channelCredentials = tls
    ? credentials.createFromSecureContext(tls.context, verificationOptions(address.host, tls))
    : credentials.createInsecure()
  const client = new Client(formatAddress(address), channelCredentials, {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_retries': 0,
    // grpc-js would send the address as the server name, which RFC 6066 §3 forbids.
    ...(tls && isIP(address.host) !== 0 && { 'grpc.ssl_target_name_override': 'naru' }),
    ...options,
  })
  return { client, metadata }
}
