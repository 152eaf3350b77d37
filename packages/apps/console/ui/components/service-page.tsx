import type { ComponentChildren } from 'preact'
import { useContext } from 'preact/hooks'
import type { ServiceName } from '../../src/api-types.ts'
import { SessionContext } from '../lib/contexts.ts'
import { type Query, useQuery } from '../lib/query.ts'
import { Code } from './code.tsx'
import { Empty } from './layout.tsx'
import { Loaded } from './status.tsx'

const services = {
  registry: { title: 'The schema registry', icon: 'schemas', setting: 'schema.registry.url' },
  connect: { title: 'Connect', icon: 'connectors', setting: 'connect.url' },
  mirror: { title: 'The mirror worker', icon: 'mirrors', setting: 'mirror.url' },
  sql: { title: 'The SQL server', icon: 'sql', setting: 'sql.url' },
} as const

const failedDependency = 424

/** Sends no request to a service that the console does not know. */
export function useServiceQuery<T>(service: ServiceName, url: string, body?: object): Query<T> {
  const isConfigured = useContext(SessionContext).services.includes(service)
  return useQuery(isConfigured ? `/${service}${url}` : undefined, undefined, body)
}

/** Like `Loaded`, but explains how to start the service if it is not running. */
export function ServiceLoaded<T>(props: {
  service: ServiceName
  query: Query<T>
  children: (data: T) => ComponentChildren
}) {
  const { service, query, children } = props
  const isConfigured = useContext(SessionContext).services.includes(service)
  const isDown = query.data === undefined && query.error?.status === failedDependency
  if (isConfigured && !isDown) return <Loaded query={query}>{children}</Loaded>
  const { title, icon, setting } = services[service]
  return (
    <div class="card">
      <Empty icon={icon} title={`${title} ${isDown ? 'does not respond' : 'is not configured'}`}>
        {isDown && <p>Its state is unknown.</p>}
        <p>Start it with a local cluster, or in containers:</p>
        <Code text={`npm start -- --with ${service}`} />
        <Code text={`docker compose --profile ${service} up --wait`} />
        <p>
          Elsewhere, run <code>naru {service} start</code> and set <code>{setting}</code> in the
          console's configuration.
        </p>
        {query.error && <p>{query.error.message}</p>}
      </Empty>
    </div>
  )
}
