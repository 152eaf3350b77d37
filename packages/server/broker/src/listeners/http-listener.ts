import type { Address } from '@naru/base'
import { createHttpApi } from '@naru/http-api'
import type { ListenAddress } from '../config/addresses.ts'
import { httpListenerName } from '../config/listener-security.ts'
import type { BrokerContext } from '../context.ts'
import { addressesOf } from './listen-addresses.ts'

/** Starts the listener for probes and metrics, if configured, and returns its bound address. */
export async function startHttpListener(
  {
    config: { http },
    logger,
    pipeline,
    connectionQuotas,
    security,
    health,
    metrics,
  }: BrokerContext,
  disposables: AsyncDisposableStack,
): Promise<ListenAddress | undefined> {
  if (http === undefined) return undefined
  const { host } = http.listen
  let { port } = http.listen
  const quota = connectionQuotas.addListener('http', 'probe')
  const { tls, authenticator } = security.of(httpListenerName)
  for (const bindAddress of addressesOf(host)) {
    const address: Address = { host: bindAddress, port }
    const api = await createHttpApi({
      address,
      quota,
      health,
      metrics,
      pipeline,
      tls: tls?.acceptor,
      authenticator,
      logger: logger.child('http'),
    })
    disposables.use(api)
    port = api.address.port
  }
  return { listen: { host, port }, advertised: { host: http.advertised.host, port } }
}
