/** MySQL, with GTIDs and a self-describing binlog. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createConnection } from 'mysql2/promise'
import { fromConda } from './install.ts'
import { host, Server } from './server.ts'

const credentials = { user: 'naru', password: 'naru-mysql-secret' }

/** The long-term release, and the newest one. */
export const mySqlVersions = { lts: '8.4.2', newest: '9.6.0' } as const

export const installMySql = (version: string = mySqlVersions.lts) =>
  fromConda(`mysql-server=${version}`)

interface MySqlOptions {
  readonly hasPerformanceSchema?: boolean
  readonly version?: string
  /** More arguments of `mysqld`. */
  readonly options?: readonly string[]
}

export async function startMySql({
  hasPerformanceSchema = false,
  version = mySqlVersions.lts,
  options: more = [],
}: MySqlOptions = {}) {
  const prefix = await installMySql(version)
  return Server.create('mysql', { unprivileged: true }, async (server) => {
    const connection = { host, port: await server.reservePort(), ...credentials }
    const file = (name: string) => join(server.directory, name)
    const mysqld = [
      `${prefix}/bin/mysqld`,
      '--no-defaults',
      `--datadir=${file('data')}`,
      `--performance-schema=${hasPerformanceSchema ? 'ON' : 'OFF'}`,
      '--innodb-redo-log-capacity=16M',
      '--innodb-doublewrite=OFF',
      // The page cache survives a killed process.
      '--innodb-flush-method=nosync',
      '--innodb-flush-log-at-trx-commit=2',
      '--sync-binlog=0',
    ]
    const { user, password } = credentials
    const grant = `GRANT ALL ON *.* TO ${user} WITH GRANT OPTION;`
    await writeFile(
      file('init.sql'),
      `CREATE USER ${user} IDENTIFIED BY '${password}';\n${grant}\n`,
    )
    await server.run([...mysqld, '--initialize-insecure', `--init-file=${file('init.sql')}`])
    const options = [
      `--bind-address=${host}`,
      `--port=${connection.port}`,
      `--socket=${file('socket')}`,
      '--mysqlx=OFF',
      // MySQL 9 has no such plugin.
      '--loose-mysql-native-password=ON',
      '--gtid-mode=ON',
      '--enforce-gtid-consistency=ON',
      '--binlog-row-metadata=FULL',
      ...more,
    ]
    await server.launch({
      commands: [[...mysqld, ...options]],
      async isReady() {
        await (await createConnection({ ...connection, ssl: { rejectUnauthorized: false } })).end()
        return true
      },
    })
    return { connection, openssl: `${prefix}/bin/openssl` }
  })
}
