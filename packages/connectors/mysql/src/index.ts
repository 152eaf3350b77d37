import { mysqlJdbcSource } from './polling/jdbc-source.ts'
import { mysqlSink } from './sink/mysql-sink.ts'
import { mariaDbSource, mysqlSource } from './source/mysql-source.ts'

export const connectors = [mysqlSource, mariaDbSource, mysqlSink, mysqlJdbcSource]
