/** Each engine runs one query exactly once, commits every second, and writes to `results`. */
import { join } from 'node:path'
import { startJava } from '../java-process.ts'
import { executeSql, startSqlServer, workingTree } from '../sql-server.ts'
import { tables, type Workload } from './workloads.ts'

export interface Engine {
  readonly name: string
  /** The process ends with `stack`. Returns its id. */
  start(
    cluster: { readonly bootstrap: string; readonly directory: string },
    workload: Workload,
    stack: AsyncDisposableStack,
  ): Promise<number>
}

const watermark = "WATERMARK FOR ts AS ts - INTERVAL '4' SECOND"

export function naruEngine(name: string, version = workingTree): Engine {
  return {
    name,
    async start(cluster, workload, stack) {
      const server = stack.use(await startSqlServer(cluster, version))
      const declarations = workload.tables.map(
        (table) => `CREATE STREAM ${table} (${'keyAt' in tables[table] ? 'k STRING KEY,' : ''}
          ${tables[table].columns}, ts TIMESTAMP, ${watermark})
          WITH (KAFKA_TOPIC = '${table}', VALUE_FORMAT = 'JSON');`,
      )
      const ttl = workload.needsTtl ? ", STATE_TTL = '1 DAY'" : ''
      await executeSql(
        server,
        `SET 'ksql.streams.commit.interval.ms' = '1000'; ${declarations.join('')}
        CREATE ${workload.key ? 'TABLE' : 'STREAM'} results
          WITH (KAFKA_TOPIC = 'results' ${workload.key ? ", KEY_FORMAT = 'JSON'" : ''} ${ttl})
          AS ${workload.select};`,
      )
      return server.pid
    },
  }
}

/** @param libraries The directory with the dependencies of `pom.xml`. */
export function flinkEngine(libraries: string): Engine {
  return {
    name: 'flink',
    async start({ bootstrap, directory }, workload, stack) {
      const config = {
        'parallelism.default': 1,
        'execution.checkpointing.interval': '1 s',
        'execution.checkpointing.incremental': 'true',
        'execution.checkpointing.dir': `file://${join(directory, 'checkpoints')}`,
        'io.tmp.dirs': directory,
        'restart-strategy.type': 'none',
        'state.backend.type': 'rocksdb',
        'table.exec.mini-batch.enabled': 'true',
        'table.exec.mini-batch.allow-latency': '1 s',
        'table.exec.mini-batch.size': 50_000,
      }
      const sink = {
        topic: 'results',
        'value.format': 'json',
        'properties.bootstrap.servers': bootstrap,
        'properties.transaction.timeout.ms': 60_000,
        'sink.delivery-guarantee': 'exactly-once',
        'sink.transactional-id-prefix': 'flink',
        ...(workload.key && { 'key.format': 'json' }),
      }
      const declarations = workload.tables.map(
        (table) => `CREATE TABLE ${table} (${tables[table].columns},
          ts TIMESTAMP(3) METADATA FROM 'timestamp', ${watermark})
          WITH ('connector' = 'kafka', 'topic' = '${table}', 'format' = 'json',
            'properties.bootstrap.servers' = '${bootstrap}', 'properties.group.id' = 'flink',
            'properties.isolation.level' = 'read_committed',
            'scan.startup.mode' = 'earliest-offset')`,
      )
      const query = {
        tables: declarations.join(';').replaceAll('\n', ' '),
        select: workload.select.replaceAll('\n', ' '),
        key: workload.key ?? '',
      }
      const main = join(import.meta.dirname, 'FlinkQuery.java')
      const program = { main, libraries, flags: [], configs: [config, sink, query], directory }
      return stack.use(await startJava(program)).pid
    },
  }
}
