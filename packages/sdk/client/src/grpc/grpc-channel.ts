import { isIP } from 'node:net'
import { type ChannelOptions, Client, credentials, Metadata } from '@grpc/grpc-js'
import type { Address } from '@naru/base'
import { verificationOptions } from '@naru/platform/tls'
import { formatAddress } from '../connection/diagnosis.ts'
import type { Security } from '../security/security.ts'

/** The metadata that authenticates a call. */
export async function callMetadata(security: Security | undefined): Promise<Metadata> {
  const metadata = new Metadata()
  const authorization = await security?.authorization()
  if (authorization !== undefined) metadata.set('authorization', authorization)
  return metadata
}

/** Creates a client with a connection of its own. */
export async function openChannel(
  address: Address,
  security: Security | undefined,
  options: ChannelOptions = {},
): Promise<Client> {
  const tls = await security?.tls()
  const channelCredentials = tls
    ? credentials.createFromSecureContext(tls.context, verificationOptions(address.host, tls))
    : credentials.createInsecure()
  return new Client(formatAddress(address), channelCredentials, {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_retries': 0,
    // Like the connections of the Kafka protocol, which go to the same brokers.
    'grpc.enable_http_proxy': 0,
    // The lookup of a TXT record would keep the process alive after the channel has been closed.
    'grpc.service_config_disable_resolution': 1,
    // grpc-js would send the address as the server name, which RFC 6066 §3 forbids.
    ...(tls && isIP(address.host) !== 0 && { 'grpc.ssl_target_name_override': 'naru' }),
    ...options,
  })
}
