/** The streams and tables of a SQL server, for batch queries. */
import { Failure, usageError, warn } from '@naru/cli-kit'
import type { Client } from '@naru/client'
import type { SchemaRegistryClient } from '@naru/serdes'
import {
  checkWholeTables,
  hasDeletedRecords,
  type Source,
  sourceReader,
} from '@naru/sql/source-reader'
import type { Catalog, CatalogEntry } from '@naru/sql-batch'
import type { ServerConnection } from './server-connection.ts'

export interface CatalogServer {
  /** Throws if the cluster is remote, and no URL is given. */
  readonly connect: () => ServerConnection
  /** Whether the URL is only the default, which need not have a server. */
  readonly isDefault: boolean
  /** Whether a table that has lost rows is rejected. */
  readonly startChecks: boolean
}

interface Listed {
  readonly name: string
  readonly topic: string
  readonly type: 'STREAM' | 'TABLE'
}

/** The server shows only what the user may describe. It sends definitions, and no records. */
export function serverCatalog(
  { connect, isDefault, startChecks }: CatalogServer,
  client: Client,
  registry: SchemaRegistryClient | undefined,
): Catalog {
  const execute = <T>(ksql: string, signal: AbortSignal) =>
    connect().json<T>('/ksql', { ksql }, signal)
  const entryOf = ({ name, topic, type }: Listed): CatalogEntry => ({
    name,
    topic,
    isTable: type === 'TABLE',
    async open(signal) {
      const [{ definition }] = await execute<[{ definition?: Source }]>(
        `DESCRIBE \`${name.replaceAll('`', '``')}\`;`,
        signal,
      )
      if (definition?.topic !== topic)
        throw new Failure('SQL_REJECTED', `The SQL server has no current definition of ${name}`)
      const environment = {
        properties: {},
        hasDeletedRecords: () => hasDeletedRecords(client, topic),
      }
      if (startChecks) await checkWholeTables([definition], environment, 'add --no-start-checks.')
      return sourceReader(definition, registry)
    },
  })
  const list = async (signal: AbortSignal) => {
    await checkCluster(connect(), client, signal)
    const [{ streams }, { tables }] = await execute<[{ streams: Listed[] }, { tables: Listed[] }]>(
      'SHOW STREAMS; SHOW TABLES;',
      signal,
    )
    return [...streams, ...tables].map(entryOf)
  }
  if (!isDefault) return list
  return async (signal) => {
    const topics = await client.admin.listTopics()
    if (!topics.some(({ name }) => name.startsWith('_naru-sql.'))) return []
    return list(signal).catch((error: unknown) => {
      if (!(error instanceof Failure)) throw error
      warn(`names refer to topics, not to streams and tables (see --server): ${error.message}`)
      return []
    })
  }
}

/** A definition from another cluster would give a topic of the same name the wrong columns. */
async function checkCluster(connection: ServerConnection, client: Client, signal: AbortSignal) {
  const [{ KsqlServerInfo: info }, { clusterId }] = await Promise.all([
    connection.json<{ KsqlServerInfo?: { kafkaClusterId: string } }>('/info', undefined, signal),
    client.admin.cluster.describe(),
  ])
  if (info?.kafkaClusterId === clusterId) return
  throw usageError(`The SQL server must use cluster ${clusterId}, got ${info?.kafkaClusterId}`)
}
