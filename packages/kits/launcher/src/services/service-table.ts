/** The services that run beside a cluster. */

export type ServiceName = 'registry' | 'rest' | 'connect' | 'sql' | 'mirror' | 'console'

export interface ServiceEntry {
  readonly name: ServiceName
  /** Completes "run the ...". */
  readonly description: string
  readonly defaultPort: number
  /** By service name, the config key that `naru dev` sets to the URL of that service. */
  readonly links?: Readonly<Record<string, string>>
  /** Whether the service imports packages that `npm start` does not install. */
  readonly usesOptionalPackages?: boolean
  /** The config key that `naru dev` sets to a directory for local state. */
  readonly stateKey?: string
  /** The setting that `naru dev` points at a directory for files, unless the user has set it. */
  readonly filesSetting?: { readonly key: string; readonly variable: string }
  /**
   * Whether `naru dev` starts it unasked. It then takes any free port if its own is in use, its
   * failure does not stop the cluster, and it may kill and restart brokers.
   */
  readonly isBuiltIn?: boolean
}

export const services: readonly ServiceEntry[] = [
  {
    name: 'registry',
    description: 'schema registry',
    defaultPort: 8081,
  },
  {
    name: 'rest',
    description: 'REST proxy',
    defaultPort: 8082,
    links: { registry: 'schema.registry.url' },
  },
  {
    name: 'connect',
    description: 'Connect worker',
    defaultPort: 8083,
    links: { registry: 'schema.registry.url' },
    usesOptionalPackages: true,
    filesSetting: { key: 'file.allowed.paths', variable: 'CONNECT_FILE_ALLOWED_PATHS' },
  },
  {
    name: 'sql',
    description: 'SQL server',
    defaultPort: 8088,
    links: { registry: 'ksql.schema.registry.url', connect: 'ksql.connect.url' },
    stateKey: 'ksql.streams.state.dir',
  },
  {
    name: 'mirror',
    description: 'mirror worker',
    defaultPort: 8084,
  },
  {
    name: 'console',
    description: 'web console',
    defaultPort: 8080,
    links: {
      registry: 'schema.registry.url',
      connect: 'connect.url',
      mirror: 'mirror.url',
      sql: 'sql.url',
    },
    isBuiltIn: true,
  },
]
