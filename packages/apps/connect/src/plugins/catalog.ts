/** The built-in connectors. A worker imports a package only when a config names its connector. */
import type { RawConfig } from '@naru/connect-api'

export interface CatalogEntry {
  /** The `name` of a connector that the package exports. */
  readonly name: string
  readonly type: 'source' | 'sink'
  readonly package: string
  /** The Java classes that select this connector, with or without their package. */
  readonly aliases: readonly string[]
  /** Chooses among entries that share an alias, such as the JDBC sinks. */
  matches?(config: RawConfig): boolean
}

export const catalog: readonly CatalogEntry[] = [
  {
    name: 'FileStreamSource',
    type: 'source',
    package: '@naru/connector-file',
    aliases: ['org.apache.kafka.connect.file.FileStreamSourceConnector'],
  },
  {
    name: 'FileStreamSink',
    type: 'sink',
    package: '@naru/connector-file',
    aliases: ['org.apache.kafka.connect.file.FileStreamSinkConnector'],
  },
]
