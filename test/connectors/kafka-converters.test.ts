/** Kafka's own JsonConverter and transformations must write the same bytes as ours. */
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { RawConfig } from '@naru/connect-api'
import { type DataSchema, jsonConverter, nullData, type SchemaAndValue } from '@naru/data'
import { beforeAll, expect, it } from 'vitest'
import { buildTransforms } from '../../packages/apps/connect/src/transforms/index.ts'
import { allTypes, allValues, struct } from '../../packages/sdk/data/src/testing/samples.ts'
import { run } from '../support/run.ts'
import { fromMaven } from './servers/install.ts'
import { smallJvm } from './servers/server.ts'

/** Reads lines of a class, its config and an envelope, and prints each resulting envelope. */
const program = `
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.*;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.transforms.Transformation;

class Main {
  public static void main(String[] args) throws Exception {
    var converter = new JsonConverter();
    converter.configure(Map.of(), false);
    for (var line : new String(System.in.readAllBytes(), "UTF-8").split("\\n")) {
      var parts = line.split("\\t");
      var step = (Transformation<SinkRecord>) Class.forName(parts[0]).getConstructor().newInstance();
      step.configure(new ObjectMapper().readValue(parts[1], Map.class));
      var data = converter.toConnectData("t", parts[2].getBytes("UTF-8"));
      var result = step.apply(new SinkRecord("t", 2, null, null, data.schema(), data.value(), 5, 1000L,
        org.apache.kafka.common.record.TimestampType.CREATE_TIME));
      System.out.write(converter.fromConnectData("t", result.valueSchema(), result.value()));
      System.out.println();
    }
  }
}`

const all = { schema: allTypes, value: allValues }
const withDefault: DataSchema = { type: 'int32', optional: true, default: 7, doc: 'A count' }
const inner = { ...struct({ n: withDefault, s: { type: 'string' } }), optional: true }
const nested = {
  schema: struct({ n: withDefault, day: { type: 'string' }, inner, none: inner }, 'Nested'),
  value: { n: null, day: '2024-02-29', inner: { n: null, s: 'x' }, none: null },
}
const schemaless = { schema: null, value: { n: 300 } }

const cases: [string, RawConfig, SchemaAndValue][] = [
  ['HoistField', { field: 'row' }, all],
  ['HoistField', { field: 'row' }, nested],
  [
    'Cast',
    { spec: 'small:float64,double:int64,float:string,flag:int8,price:float64,int:boolean' },
    all,
  ],
  [
    'Cast',
    { spec: 'date:int32,time:string,at:string,bytes:string,price:string,double:string' },
    all,
  ],
  ['Cast', { spec: 'n:string' }, nested],
  ['Cast', { spec: 'n:int64' }, schemaless],
  ['Flatten', { delimiter: '_' }, nested],
  ['HeaderFrom', { fields: 'day', headers: 'h', operation: 'move' }, nested],
  [
    'InsertField',
    { 'topic.field': 't!', 'partition.field': 'p', 'offset.field': 'o?', 'timestamp.field': 'ts' },
    nested,
  ],
  ['MaskField', { fields: 'flag,tiny,long,double,text,at,list,byName' }, all],
  ['MaskField', { fields: 'int,text,float', replacement: '9' }, all],
  ['ReplaceField', { exclude: 'inner', renames: 'n:count' }, nested],
  ['SetSchemaMetadata', { 'schema.name': 'Other', 'schema.version': '3' }, nested],
  ['TimestampConverter', { field: 'day', 'target.type': 'Date', format: 'yyyy-MM-dd' }, nested],
  ['TimestampConverter', { field: 'at', 'target.type': 'Time' }, all],
  ['TimestampConverter', { field: 'at', 'target.type': 'unix', 'unix.precision': 'seconds' }, all],
  [
    'TimestampConverter',
    { field: 'at', 'target.type': 'string', format: "d MMM yy 'at' HH:mm:ss.SSSZ" },
    all,
  ],
]

const classOf = (name: string) => `org.apache.kafka.connect.transforms.${name}$Value`
const converter = jsonConverter()
let fromKafka: string[]

beforeAll(async () => {
  const jars = await fromMaven(
    ...['json', 'transforms', 'api'].map((name) => `org.apache.kafka:connect-${name}:4.4.0`),
  )
  await using directory = await mkdtempDisposable(join(tmpdir(), 'naru-converters-'))
  const source = join(directory.path, 'Main.java')
  await writeFile(source, program)
  const input = cases
    .map(([name, config, data]) =>
      [classOf(name), JSON.stringify(config), converter.serialize('t', data)].join('\t'),
    )
    .join('\n')
  const args = [...smallJvm, '-Duser.language=en', '-cp', `${jars}/*`, source]
  fromKafka = (await run('java', args, { input, timeoutMs: 300_000 })).split('\n')
})

it.each(cases.map(([name, config, data], index) => ({ name, config, data, index })))(
  '$name $config writes what Kafka writes',
  ({ name, config, data, index }) => {
    const options = Object.entries({ type: classOf(name), ...config })
    const keys = Object.fromEntries(options.map(([key, value]) => [`transforms.t.${key}`, value]))
    const [step] = buildTransforms({ transforms: 't', ...keys }, 'sink').steps
    const value = converter.deserialize('t', converter.serialize('t', data))
    const record = { topic: 't', partition: 2, offset: 5n, timestamp: 1000, key: nullData, value }
    expect(`${converter.serialize('t', step!.apply(record)!.value)}`).toBe(fromKafka[index])
  },
)
