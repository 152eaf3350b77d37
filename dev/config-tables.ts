/**
 * The key tables of the services, connectors, converters and transforms. A page places one between
 * the lines `<!-- keys: NAME -->` and `<!-- /keys -->`, and `npm run docs` fills it in.
 */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { catalog, connectWorker } from '@naru/connect'
import { consoleKeys } from '@naru/console'
import { mirrorWorker } from '@naru/mirror'
import type { KeyDefinitions } from '@naru/model'
import { schemaRegistry } from '@naru/registry'
import { restProxy } from '@naru/rest-proxy'
import { commonKeys } from '@naru/service-kit'
import * as connect from '../packages/apps/connect/src/config/connector-keys.ts'
import { reporterKeys } from '../packages/apps/connect/src/config/reporter-keys.ts'
import { groupKeys } from '../packages/apps/connect/src/config/topic-creation.ts'
import { converters, registryKeys } from '../packages/apps/connect/src/plugins/converters.ts'
import { predicates, transformations } from '../packages/apps/connect/src/transforms/index.ts'
import { queryKeys, sqlKeys } from '../packages/apps/sql/src/server/config.ts'
import { directoryKeys, ftpKeys, sftpKeys } from '../packages/connectors/ftp/src/keys.ts'
import { catalogKeys } from '../packages/connectors/iceberg/src/keys.ts'
import { captureKeys, pollingKeys, sinkKeys } from '../packages/connectors/relational/src/index.ts'
import { storageKeys } from '../packages/connectors/storage-sink/src/index.ts'
import { securityKeys } from '../packages/kits/service-kit/src/security/keys.ts'
import { classTable, keyTable } from './key-table.ts'

interface Plugin {
  readonly name: string
  readonly keys: KeyDefinitions
}

const root = join(import.meta.dirname, '..')
const packages = new Set(catalog.map((entry) => entry.package))
const connectors: readonly Plugin[] = (
  await Promise.all([...packages].map((name) => import(name)))
).flatMap((module) => module.connectors)
const plugins: readonly Plugin[] = [...connectors, ...converters, ...transformations, ...predicates]
const services = [schemaRegistry, restProxy, connectWorker, mirrorWorker]

/** Every table of keys that a user can set, apart from those in CONFIG.md. */
export const configurables: readonly Plugin[] = [
  ...plugins,
  ...services,
  { name: 'console', keys: consoleKeys },
  { name: 'sql', keys: sqlKeys },
  { name: 'every service', keys: commonKeys },
]

/** Without the package of a Java class, and without `$Key` or `$Value`. */
const shortName = ({ name }: Plugin) => name.replace(/^.*\.|\$\w+$/g, '')

function keysOf(name: string): KeyDefinitions {
  const plugin = plugins.find((candidate) => shortName(candidate) === name)
  if (plugin === undefined) throw new Error(`There is no plugin ${name}`)
  return plugin.keys
}

/** Omits the keys that `others` defines too. One that is redefined stays. */
function without(keys: KeyDefinitions, others: KeyDefinitions): KeyDefinitions {
  return Object.fromEntries(Object.entries(keys).filter(([name, key]) => others[name] !== key))
}

function sharedBy(first: string, second: string): KeyDefinitions {
  return without(keysOf(first), without(keysOf(first), keysOf(second)))
}

/** The table `name` for what two connectors share, and a table for the rest of each. */
function pair(name: string, first: string, second: string): Record<string, string> {
  const shared = sharedBy(first, second)
  return { [name]: keyTable(shared), ...own(shared, first, second) }
}

/** A table for each plugin, without the keys that another table lists. */
function own(listed: KeyDefinitions, ...names: string[]): Record<string, string> {
  return Object.fromEntries(names.map((name) => [name, keyTable(without(keysOf(name), listed))]))
}

function classes(list: readonly Plugin[], listed: KeyDefinitions = {}): string {
  return classTable(
    Object.fromEntries(list.map((plugin) => [shortName(plugin), without(plugin.keys, listed)])),
  )
}

function transformationsIn(javaPackage: string): string {
  return classes(transformations.filter(({ name }) => name.startsWith(javaPackage)))
}

const s3Keys = without(sharedBy('S3Sink', 'AivenS3Sink'), storageKeys)
const tables: Readonly<Record<string, string>> = {
  services: keyTable({
    ...without(commonKeys, securityKeys),
    // The `naru` command supplies the port of each service.
    listeners: { ...commonKeys.listeners, default: 'http://127.0.0.1:PORT' },
  }),
  'service-security': keyTable(securityKeys),
  ...Object.fromEntries(services.map(({ name, keys }) => [name, keyTable(keys)])),
  console: keyTable(consoleKeys),
  sql: keyTable(without(sqlKeys, queryKeys)),
  'sql-queries': keyTable(queryKeys),
  connectors: keyTable(connect.commonKeys),
  sources: keyTable(connect.sourceKeys),
  sinks: keyTable(connect.sinkKeys),
  reporter: keyTable(reporterKeys),
  'topic-creation': keyTable(connect.withPrefix('topic.creation.GROUP.', groupKeys)),
  converters: classes(converters, registryKeys),
  'registry-converters': keyTable(registryKeys),
  transformations: transformationsIn('org.apache.kafka.'),
  'confluent-transformations': transformationsIn('io.confluent.'),
  'community-transformations': transformationsIn('com.github.'),
  'iceberg-transformations': transformationsIn('io.tabular.'),
  predicates: classes(predicates),
  ...own({}, 'ExtractNewRecordState', 'EventRouter'),
  ...own({}, 'ByLogicalTableRouter', 'TimezoneConverter', 'Datagen'),
  ...own({}, 'ElasticsearchSink', 'FileStreamSource', 'FileStreamSink'),
  ...pair('activemq', 'ActiveMqSource', 'ActiveMqSink'),
  ...pair('http', 'HttpSource', 'HttpSink'),
  ...pair('mongodb', 'MongoSource', 'MongoSink'),
  ...own({}, 'MongoCdcSource', 'MongoEventRouter'),
  ...own(keysOf('ExtractNewRecordState'), 'ExtractNewDocumentState'),
  'iceberg-catalog': keyTable(catalogKeys),
  ...own(catalogKeys, 'IcebergSink'),
  'remote-files': keyTable(directoryKeys),
  FtpSource: keyTable(ftpKeys),
  SftpSource: keyTable(sftpKeys),
  'change-capture': keyTable(captureKeys),
  ...own(captureKeys, 'MySqlSource', 'PostgresSource'),
  'jdbc-source': keyTable(pollingKeys),
  'table-sinks': keyTable(sinkKeys),
  ...own(sinkKeys, 'MySqlSink', 'PostgresSink'),
  s3: keyTable(s3Keys),
  'storage-sinks': keyTable(storageKeys),
  ...own({ ...s3Keys, ...storageKeys }, 'S3Sink', 'HdfsSink'),
  ...own(s3Keys, 'AivenS3Sink', 'S3Source'),
}

export const tableBlock = /^<!-- keys: (\S+) -->\n.*?^<!-- \/keys -->$/gms

/** The pages with key tables, as they should be, by their path in the repository. */
export function pagesWithTables(): Record<string, string> {
  const unplaced = new Set(Object.keys(tables))
  const pages: Record<string, string> = {}
  for (const path of globSync('docs/{guides,reference}/**/*.md', { cwd: root }).sort()) {
    const text = readFileSync(join(root, path), 'utf8')
    if (!text.includes('<!-- keys: ')) continue
    pages[path] = text.replace(tableBlock, (_, name: string) => {
      if (!unplaced.delete(name)) throw new Error(`${path}: table ${name} is unknown or repeated`)
      return `<!-- keys: ${name} -->\n\n${tables[name]}\n\n<!-- /keys -->`
    })
  }
  if (unplaced.size > 0) throw new Error(`No page has the tables ${[...unplaced].join(', ')}`)
  return pages
}
