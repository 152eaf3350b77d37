import type { Socket } from 'node:net'
import { createHttpApi, createUnboundHttpApi } from '@naru/http-api'
import { hostGuard } from '@naru/platform/http'
import type { ListenAddress } from '../config/addresses.ts'
import { httpListenerName } from '../config/listener-security.ts'
import type { BrokerContext } from '../context.ts'
import { hostSources, localReport } from '../shards/shared-endpoint.ts'
import { addressesOf } from './listen-addresses.ts'

/**
 * Starts the listener for probes and metrics, if configured, and returns its bound address. A shard
 * binds none, and serves the connections that its supervisor passes to it.
 */
export async function startHttpListener(
  context: BrokerContext,
  disposables: AsyncDisposableStack,
): Promise<ListenAddress | undefined> {
  const { config, supervisor } = context
  const { http } = config
  if (supervisor !== undefined) {
    const api =
      http &&
      createUnboundHttpApi({ ...apiOptions(context, http), ...hostSources(context, supervisor) })
    disposables.use(api)
    supervisor.attach({
      report: (kind) =>
        localReport(context, kind).catch((err: unknown) => {
          context.logger.error('shard-report-failed', { kind, err })
        }),
      accept: (socket: Socket) => api?.accept(socket),
    })
    return http
  }
  if (http === undefined) return undefined
  const options = apiOptions(context, http)
  const { host } = http.listen
  let { port } = http.listen
  for (const bindAddress of await addressesOf(host, context.transport)) {
    const api = await createHttpApi({ ...options, address: { host: bindAddress, port } })
    disposables.use(api)
    port = api.address.port
  }
  return { listen: { host, port }, advertised: { host: http.advertised.host, port } }
}

function apiOptions(context: BrokerContext, { listen }: ListenAddress) {
  const { config, logger, pipeline, connectionQuotas, security, health, metrics } = context
  const { tls, authenticator } = security.of(httpListenerName)
  const advertised = [...config.advertised, config.internal?.advertised, config.grpc?.advertised]
  return {
    acceptsHost: hostGuard({
      listenHost: listen.host,
      advertisedHosts: advertised.flatMap((address) => address?.host ?? []),
      allowedHosts: config.get('naru.http.allowed.hosts'),
    }),
    quota: connectionQuotas.addListener('http', 'probe'),
    health,
    metrics,
    pipeline,
    tls: tls?.acceptor,
    authenticator,
    logger: logger.child('http'),
  }
}
