import { mysqlSink } from './sink/mysql-sink.ts'
import { mysqlSource } from './source/mysql-source.ts'

export const connectors = [mysqlSource, mysqlSink]
