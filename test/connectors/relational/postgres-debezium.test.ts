// Runs PostgresSource and Debezium on the same database, and compares every record.
import { connect } from '@naru/client'
import type { ConnectRecord } from '@naru/connect-api'
import { jsonConverter, parseJson, simpleHeaderConverter } from '@naru/data'
import { startCluster } from '@naru/testing'
import { beforeAll, expect, it } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { installPostgres, startPostgres } from '../servers/postgres.ts'
import { installDebezium, startDebezium } from './debezium.ts'
import { createTypesTable, insertTypes, toastedText } from './postgres-types.ts'
import {
  type Config,
  createPostgresDatabase,
  readSnapshot,
  type Struct,
  type TestDatabase,
} from './test-database.ts'

/** A snapshot reads keyless tables first, and Debezium's goes by name. */
const schema = `${createTypesTable}; ${insertTypes(1)};
  CREATE TABLE defaults (id serial PRIMARY KEY, n int NOT NULL DEFAULT -5, s text NOT NULL DEFAULT 'it''s',
    b boolean DEFAULT true, d numeric(6, 2) DEFAULT 1.5, day date DEFAULT '2020-01-01',
    created timestamptz NOT NULL DEFAULT now(), local timestamp DEFAULT now(),
    u uuid DEFAULT gen_random_uuid(), j jsonb DEFAULT '{}', m mood DEFAULT 'sad', gone int);
  CREATE TABLE required (b text, a int, n bigint NOT NULL, s text NOT NULL, d numeric(6, 2) NOT NULL,
    v numeric NOT NULL, t timestamp NOT NULL, z timestamptz NOT NULL, f boolean NOT NULL, PRIMARY KEY (a, b));
  CREATE TABLE toast (id int PRIMARY KEY, n int, body text, bytes bytea, doc jsonb, list text[], numbers int[]);
  CREATE TABLE toast_full (id int PRIMARY KEY, n int, body text);
  CREATE TABLE a_keyless (n int);
  ALTER TABLE toast_full REPLICA IDENTITY FULL; ALTER TABLE a_keyless REPLICA IDENTITY FULL;
  ALTER TABLE toast ALTER numbers SET STORAGE external;
  INSERT INTO defaults DEFAULT VALUES; INSERT INTO a_keyless VALUES (1), (2), (3);
  INSERT INTO toast_full VALUES (1, 1, ${toastedText})`

const transactions = [
  insertTypes(11),
  'UPDATE types SET int4 = 5 WHERE id = 1',
  'UPDATE types SET id = 21 WHERE id = 2',
  'DELETE FROM types WHERE id = 3',
  'ALTER TABLE types REPLICA IDENTITY FULL; UPDATE types SET int4 = 6 WHERE id = 11',
  'INSERT INTO defaults (b, d) VALUES (false, 2); DELETE FROM defaults WHERE id = 1',
  `INSERT INTO required VALUES ('k', 1, 2, 's', 3, 4, '2020-01-01', '2020-01-01Z', true); DELETE FROM required`,
  `INSERT INTO toast SELECT 1, 1, t, t::bytea, to_jsonb(t), ARRAY[t], ARRAY(SELECT generate_series(1, 900))
    FROM (SELECT ${toastedText} AS t) toasted`,
  'UPDATE toast SET n = 2; UPDATE toast_full SET n = 2; UPDATE toast_full SET id = 2',
  'UPDATE a_keyless SET n = 4 WHERE n = 1',
  'ALTER TABLE defaults ADD added varchar(5), DROP gone, ALTER n TYPE bigint; INSERT INTO defaults DEFAULT VALUES',
  'TRUNCATE a_keyless',
]

const variants: Record<string, Config> = {
  default: { 'skipped.operations': 't', 'interval.handling.mode': 'numeric' },
  text: {
    'decimal.handling.mode': 'string',
    'binary.handling.mode': 'hex',
    'interval.handling.mode': 'string',
    'time.precision.mode': 'adaptive_time_microseconds',
    'skipped.operations': 'none',
    'tombstones.on.delete': 'false',
  },
}

type Header = { readonly key: string; readonly value: Buffer | null }

const converter = jsonConverter()

/** Removes what depends on when, and through which slot, a connector has read the change. */
function comparable(key: Buffer | null, value: Buffer | null, headers: readonly Header[]) {
  // Debezium declares the elements of an enum array as required, and so fails on a null element.
  const text = value
    ?.toString()
    .replaceAll(
      '"optional":false,"name":"io.debezium.data.Enum"',
      '"optional":true,"name":"io.debezium.data.Enum"',
    )
  const event = text === undefined ? null : (parseJson(text) as { schema: Struct; payload: Struct })
  const source = event?.payload['source'] as Struct | undefined
  const erase = (struct: Struct | undefined, ...names: string[]) => {
    for (const name of names) delete struct?.[name]
  }
  erase(event?.payload, 'ts_ms', 'ts_us', 'ts_ns')
  if (event?.payload['op'] === 'r')
    erase(source, 'ts_ms', 'ts_us', 'ts_ns', 'lsn', 'txId', 'sequence')

  return {
    key: key && parseJson(key.toString()),
    event,
    headers: headers
      .filter((header) => !header.key.startsWith('__naru.'))
      .map((header) => `${header.key}=${header.value}`),
  }
}

/** Debezium does not reload a table after DDL. */
const isLogged = ({ headers }: ConnectRecord) =>
  !headers?.some(({ key }) => key === '__naru.reread')

type Comparable = ReturnType<typeof comparable>

function serialize({ topic, key, value, headers = [] }: ConnectRecord) {
  const texts = headers.map((header) => ({
    key: header.key,
    value: simpleHeaderConverter.serialize(topic, header),
  }))
  return comparable(converter.serialize(topic, key), converter.serialize(topic, value), texts)
}

/** Routes all tables to one partition, so that the order is compared too. */
const debeziumConfig = (db: TestDatabase) => (config: Config) => ({
  ...db.dialect.sourceConfig,
  ...config,
  name: `${config['topic.prefix']}`,
  'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
  'plugin.name': 'pgoutput',
  'slot.name': `debezium_${config['slot.name']}`,
  'extended.headers.enabled': 'false',
  transforms: 'route',
  'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
  'transforms.route.regex': '.*',
  'transforms.route.replacement': `${config['topic.prefix']}`,
})

beforeAll(() => Promise.all([installDebezium(), installPostgres()]))

it('emits the same keys, values and schemas as Debezium', { timeout: 400_000 }, async () => {
  await using postgres = await startPostgres()
  await using cluster = await startCluster()
  await using client = await connect(cluster.bootstrap)
  await using db = await createPostgresDatabase(postgres.connection)
  await db.sql(`${schema}; CREATE PUBLICATION dbz_publication FOR ALL TABLES`)
  const configs = Object.entries(variants).map(([name, config]) => ({
    ...config,
    // Debezium drops the offset of the one and the length of the other.
    'column.exclude.list': 'public.types.(timetz|varbit)',
    'topic.prefix': name,
    'slot.name': name,
  }))
  for (const name of Object.keys(variants)) await client.admin.createTopic(name, { partitions: 1 })
  await using debezium = await startDebezium(cluster.bootstrap, configs.map(debeziumConfig(db)))
  const runs = configs.map((config) => ({
    name: config['topic.prefix'],
    source: db.source({ 'include.unknown.datatypes': 'false', ...config }),
    ours: [] as Comparable[],
    theirs: [] as Comparable[],
  }))
  await using consumer = client.partitionConsumer()
  await consumer.assign(runs.map(({ name }) => ({ topic: name, partition: 0, offset: 'earliest' })))
  const pollUntil = (isDone: (records: Comparable[]) => boolean) =>
    eventually(
      "Debezium's records",
      async () => {
        for (const { topic, records } of await consumer.poll({ timeoutMs: 500 })) {
          const { theirs } = runs.find(({ name }) => name === topic)!
          for (const { key, value, headers } of records)
            theirs.push(comparable(key, value, headers))
        }
        return runs.every(({ theirs }) => isDone(theirs)) || undefined
      },
      200_000,
    ).catch((cause) => {
      throw new Error(debezium.log.slice(-5000), { cause })
    })

  for (const { source, ours } of runs) ours.push(...(await readSnapshot(source)).map(serialize))
  await pollUntil((records) => records.length >= runs[0]!.ours.length)
  for (const transaction of transactions) await db.sql(transaction)
  await db.sql('INSERT INTO a_keyless VALUES (-1)')
  const isComplete = (records: Comparable[]) =>
    (records.at(-1)?.event?.payload['after'] as Struct | undefined)?.['n'] === -1
  await pollUntil(isComplete)
  for (const { name, source, ours, theirs } of runs) {
    while (!isComplete(ours)) ours.push(...(await source.read(1)).filter(isLogged).map(serialize))
    expect(ours, name).toEqual(theirs)
  }
})
