import type { Address } from '@naru/base'
import { createHttpApi } from '@naru/http-api'
import type { BrokerHealth } from '@naru/services'
import type { BrokerContext } from '../broker.ts'
import type { ListenAddress } from '../config/addresses.ts'
import { addressesOf } from './listen-addresses.ts'

/** Opens the listener for probes, if it is configured. It ends with `started`. Returns its address with the bound port. */
export async function startHttpListener(
  { config: { http }, logger, connectionQuotas }: BrokerContext,
  health: BrokerHealth,
  started: AsyncDisposableStack,
): Promise<ListenAddress | undefined> {
  if (http === undefined) return undefined
  const { host } = http.listen
  let { port } = http.listen
  const quota = connectionQuotas.addListener('http', 'probe')
  for (const each of addressesOf(host)) {
    const address: Address = { host: each, port }
    const api = await createHttpApi({ address, quota, health, logger: logger.child('http') })
    started.use(api)
    port = api.address.port
  }
  return { listen: { host, port }, advertised: { host: http.advertised.host, port } }
}
