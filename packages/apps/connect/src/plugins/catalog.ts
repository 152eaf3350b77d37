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

function jdbcSink(...schemes: string[]): Omit<CatalogEntry, 'name' | 'package'> {
  return {
    type: 'sink',
    aliases: [
      'io.confluent.connect.jdbc.JdbcSinkConnector',
      'io.debezium.connector.jdbc.JdbcSinkConnector',
    ],
    matches: (config) =>
      schemes.some((scheme) => config['connection.url']?.startsWith(`jdbc:${scheme}:`)),
  }
}

function jdbcSource(...schemes: string[]): Omit<CatalogEntry, 'name' | 'package'> {
  const aliases = ['io.confluent.connect.jdbc.JdbcSourceConnector']
  return { ...jdbcSink(...schemes), type: 'source', aliases }
}

export const catalog: readonly CatalogEntry[] = [
  {
    name: 'PostgresSource',
    type: 'source',
    package: '@naru/connector-postgres',
    aliases: ['io.debezium.connector.postgresql.PostgresConnector'],
  },
  { name: 'PostgresSink', package: '@naru/connector-postgres', ...jdbcSink('postgresql') },
  { name: 'PostgresJdbcSource', package: '@naru/connector-postgres', ...jdbcSource('postgresql') },
  {
    name: 'MySqlSource',
    type: 'source',
    package: '@naru/connector-mysql',
    aliases: ['io.debezium.connector.mysql.MySqlConnector'],
  },
  {
    name: 'MariaDbSource',
    type: 'source',
    package: '@naru/connector-mysql',
    aliases: ['io.debezium.connector.mariadb.MariaDbConnector'],
  },
  { name: 'MySqlSink', package: '@naru/connector-mysql', ...jdbcSink('mysql', 'mariadb') },
  { name: 'MySqlJdbcSource', package: '@naru/connector-mysql', ...jdbcSource('mysql', 'mariadb') },
  {
    name: 'Datagen',
    type: 'source',
    package: '@naru/connector-datagen',
    aliases: ['io.confluent.kafka.connect.datagen.DatagenConnector'],
  },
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
  {
    name: 'HttpSource',
    type: 'source',
    package: '@naru/connector-http',
    aliases: ['io.confluent.connect.http.HttpSourceConnector'],
  },
  {
    name: 'HttpSink',
    type: 'sink',
    package: '@naru/connector-http',
    aliases: ['io.confluent.connect.http.HttpSinkConnector'],
  },
  {
    name: 'MongoSource',
    type: 'source',
    package: '@naru/connector-mongodb',
    aliases: ['com.mongodb.kafka.connect.MongoSourceConnector'],
  },
  {
    name: 'MongoCdcSource',
    type: 'source',
    package: '@naru/connector-mongodb',
    aliases: ['io.debezium.connector.mongodb.MongoDbConnector'],
  },
  {
    name: 'MongoSink',
    type: 'sink',
    package: '@naru/connector-mongodb',
    aliases: ['com.mongodb.kafka.connect.MongoSinkConnector'],
  },
  {
    name: 'ActiveMqSource',
    type: 'source',
    package: '@naru/connector-activemq',
    aliases: ['io.confluent.connect.activemq.ActiveMQSourceConnector'],
  },
  {
    name: 'ActiveMqSink',
    type: 'sink',
    package: '@naru/connector-activemq',
    aliases: ['io.confluent.connect.jms.ActiveMqSinkConnector'],
  },
  {
    name: 'S3Sink',
    type: 'sink',
    package: '@naru/connector-s3',
    aliases: ['io.confluent.connect.s3.S3SinkConnector'],
  },
  {
    name: 'S3Source',
    type: 'source',
    package: '@naru/connector-s3',
    aliases: ['io.confluent.connect.s3.source.S3SourceConnector'],
  },
  {
    name: 'AivenS3Sink',
    type: 'sink',
    package: '@naru/connector-s3',
    aliases: ['io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector'],
  },
  {
    name: 'HdfsSink',
    type: 'sink',
    package: '@naru/connector-hdfs',
    aliases: [
      'io.confluent.connect.hdfs.HdfsSinkConnector',
      'io.confluent.connect.hdfs3.Hdfs3SinkConnector',
    ],
  },
  {
    name: 'IcebergSink',
    type: 'sink',
    package: '@naru/connector-iceberg',
    aliases: [
      'org.apache.iceberg.connect.IcebergSinkConnector',
      'io.tabular.iceberg.connect.IcebergSinkConnector',
    ],
  },
  {
    name: 'ElasticsearchSink',
    type: 'sink',
    package: '@naru/connector-elasticsearch',
    aliases: [
      'OpenSearchSink',
      'io.confluent.connect.elasticsearch.ElasticsearchSinkConnector',
      'io.aiven.connect.elasticsearch.ElasticsearchSinkConnector',
      'io.aiven.kafka.connect.opensearch.OpensearchSinkConnector',
      'io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector',
    ],
  },
  {
    name: 'FtpSource',
    type: 'source',
    package: '@naru/connector-ftp',
    aliases: ['io.confluent.connect.ftps.FtpsSourceConnector'],
  },
  {
    name: 'SftpSource',
    type: 'source',
    package: '@naru/connector-ftp',
    aliases: ['io.confluent.connect.sftp.SftpGenericSourceConnector'],
  },
  {
    name: 'SftpCsvSource',
    type: 'source',
    package: '@naru/connector-ftp',
    aliases: ['io.confluent.connect.sftp.SftpCsvSourceConnector'],
  },
  {
    name: 'SftpJsonSource',
    type: 'source',
    package: '@naru/connector-ftp',
    aliases: [
      'io.confluent.connect.sftp.SftpJsonSourceConnector',
      'io.confluent.connect.sftp.SftpSchemaLessJsonSourceConnector',
    ],
  },
  {
    name: 'SftpBinaryFileSource',
    type: 'source',
    package: '@naru/connector-ftp',
    aliases: ['io.confluent.connect.sftp.SftpBinaryFileSourceConnector'],
  },
]
