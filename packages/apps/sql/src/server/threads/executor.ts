import { TimeSlicer } from '@naru/base'
import { type Client, connect } from '@naru/client'
import { logErrors } from '@naru/client/internal'
import { systemClock as clock, systemRandom as random } from '@naru/platform'
import type { SchemaRegistryClient } from '@naru/serdes'
import { connectionOf, ListenerTls, ownHeaders, withCredentials } from '@naru/service-kit/thread'
import type { QueryRuntime } from '../../engine/compile-query.ts'
import { loadFunctions } from '../../functions/user-defined.ts'
import { type ClusterContext, registryOf, type SqlConfig } from '../config.ts'
import { ProcessingLog } from '../processing-log.ts'
import { Reporter } from '../query-report.ts'
import type { Channel } from './channel.ts'
import { threadLogger } from './thread-logger.ts'

/** The headers that identify a caller. They are empty if the server does not authenticate. */
export type CallerHeaders = Readonly<Record<string, string>>

export type Connection = ReturnType<typeof connectionOf>

interface CallerQuery {
  readonly id: string
  readonly headers: CallerHeaders
}

/** The runtime of one query, with the report of what it has logged. */
export interface ReportingRuntime extends QueryRuntime {
  readonly reporter: Reporter
}

/** What the jobs of one thread share. */
export interface Executor {
  readonly context: ClusterContext & { readonly anonymousFetch: ListenerTls['fetch'] }
  readonly functions: QueryRuntime['functions']
  readonly registry: SchemaRegistryClient | undefined
  readonly processingLog: ProcessingLog
  /** A loop over rows must yield when this says so, or it would keep the thread to itself. */
  readonly slicer: TimeSlicer
  readonly host: Channel
  runtime(queryId: string, properties: QueryRuntime['properties']): ReportingRuntime
  /** How to connect as the caller of a query, also after a renewal of the caller's token. */
  connectionOf(query: CallerQuery): Connection
  /** A client that acts as the caller, until `resources` is disposed of. */
  clientOf(query: CallerQuery, resources: AsyncDisposableStack): Promise<Client>
}

export async function openExecutor(
  config: SqlConfig,
  counters: SharedArrayBuffer,
  host: Channel,
): Promise<Executor> {
  const logger = threadLogger(config['log.level'], (line) => void host.call('log', line))
  const onError = logErrors(logger, clock)
  const open = ({ bootstrap, ...security }: Connection) =>
    connect(bootstrap, { ...security, clientId: 'naru-sql', onError })
  const asCaller = ({ id, headers }: CallerQuery) =>
    connectionOf(
      config,
      headers,
      () => host.call('callerHeaders', id).result as Promise<CallerHeaders | undefined>,
    )
  const [functions, client] = await Promise.all([
    loadFunctions(config['ksql.extension.dir']),
    open(connectionOf(config)),
  ])
  const { fetch: anonymousFetch } = new ListenerTls(config)
  const context = { config, clock, random, logger, client, anonymousFetch }
  const registry = registryOf(context, withCredentials(anonymousFetch, ownHeaders(config)))
  const processingLog = new ProcessingLog(context, counters)
  return {
    context,
    functions,
    registry,
    processingLog,
    slicer: new TimeSlicer(clock),
    host,
    runtime(queryId, properties) {
      const reporter = new Reporter()
      const log: QueryRuntime['log'] = (entry) => {
        reporter.add(entry, clock.now())
        processingLog.write(queryId, entry)
      }
      return { functions, registry, properties, now: () => clock.now(), log, reporter }
    },
    connectionOf: asCaller,
    async clientOf(query, resources) {
      if (query.headers['authorization'] === undefined) return client
      return resources.adopt(await open(asCaller(query)), (opened) => opened.destroy())
    },
  }
}
