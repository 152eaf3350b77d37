import { configure } from '@naru/connect-api/testing'
import { expect, it } from 'vitest'
import { icebergSink } from './iceberg-sink.ts'
import { catalogProperties, tableSettings } from './keys.ts'

const base = { 'iceberg.tables': 'db.t', 'iceberg.catalog.uri': 'http://catalog:8181' }

it("accepts a config of the Java sink, and passes on the catalog's properties", () => {
  const config = configure(icebergSink, {
    ...base,
    'iceberg.catalog': 'demo',
    'iceberg.catalog.type': 'REST',
    'iceberg.catalog.io-impl': 'org.apache.iceberg.aws.s3.S3FileIO',
    'iceberg.catalog.s3.path-style-access': 'false',
    'iceberg.catalog.header.X-Realm': 'a',
    'iceberg.control.topic': 'control',
    'iceberg.kafka.sasl.mechanism': 'PLAIN',
    'iceberg.tables.upsert-mode-enabled': 'false',
    'iceberg.table.db.t.partition-by': 'day(ts), bucket(id, 4)',
    'iceberg.tables.write-props.write.format.default': 'parquet',
  })
  expect(catalogProperties(config)).toEqual({
    type: 'rest',
    uri: 'http://catalog:8181',
    'io-impl': 'org.apache.iceberg.aws.s3.S3FileIO',
    's3.path-style-access': 'false',
    'header.X-Realm': 'a',
  })
})

it.each([
  ['iceberg.table.db.typo.id-columns', 'id'],
  ['iceberg.catalog.type', 'hive'],
  ['iceberg.catalog.catalog-impl', 'org.apache.iceberg.aws.glue.GlueCatalog'],
  ['iceberg.catalog.io-impl', 'org.apache.iceberg.gcp.gcs.GCSFileIO'],
  ['iceberg.catalog.rest.access-key-id', 'alone'],
  ['iceberg.catalog.s3.access-key-id', 'alone'],
  ['iceberg.hadoop.fs.s3a.endpoint', 'x'],
  ['iceberg.tables', 'unqualified'],
  ['iceberg.tables.dynamic-enabled', 'true'],
  ['iceberg.tables.route-field', 'without-a-regex'],
  ['iceberg.table.db.t.route-regex', 'without-a-field'],
  ['iceberg.table.db.typo.commit-branch', 'b'],
  ['iceberg.tables.default-partition-by', 'week(ts)'],
  ['iceberg.tables.auto-create-props.format-version', '3'],
  ['iceberg.tables.write-props.write.format.default', 'orc'],
])('rejects %s=%s by name', (key, value) => {
  expect(() => configure(icebergSink, { ...base, [key]: value })).toThrow(key)
})

it.each([
  ['iceberg.catalog.type', 'hadoop'],
  ['iceberg.catalog.catalog-impl', 'org.apache.iceberg.nessie.NessieCatalog'],
])('names the alternatives to %s=%s', (key, value) => {
  expect(() => configure(icebergSink, { ...base, [key]: value })).toThrow('JAVA-CONNECTORS.md')
})

it('requires a route to copy several tables', () => {
  const copies = { 'iceberg.tables': 'db.a,db.b', 'iceberg.tables.upsert-mode-enabled': 'true' }
  expect(() => configure(icebergSink, { ...base, ...copies })).toThrow('route-field must be set')
})

it('requires a region to sign requests for', () => {
  const signed = { ...base, 'iceberg.catalog.rest.sigv4-enabled': 'true' }
  expect(() => configure(icebergSink, signed)).toThrow('signing-region must be set')
  const config = configure(icebergSink, { ...signed, 'iceberg.catalog.client.region': 'eu-west-1' })
  expect(catalogProperties(config)['rest.sigv4-enabled']).toBe('true')
})

it("routes by routeRegex, as in Tabular's first releases", () => {
  const routed = { 'iceberg.tables.route-field': 'type', 'iceberg.table.db.t.routeRegex': 'list' }
  const config = configure(icebergSink, { ...base, ...routed })
  expect(tableSettings(config, 'db.t').routeRegex).toBe('list')
})
