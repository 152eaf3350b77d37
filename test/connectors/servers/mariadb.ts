/** MariaDB, with a self-describing binlog. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createConnection } from 'mysql2/promise'
import { debianLibraries, fromDebian } from './install.ts'
import { host, Server } from './server.ts'

const credentials = { user: 'naru', password: 'naru-mariadb-secret' }

/** `more` are arguments of `mariadbd`. */
export async function startMariaDb(more: readonly string[] = []) {
  const prefix = await fromDebian('mariadb-server-core', 'libaio1', 'liburing2', 'libnuma1')
  const env = { LD_LIBRARY_PATH: debianLibraries(prefix) }
  return Server.create('mariadb', { unprivileged: true, env }, async (server) => {
    const connection = { host, port: await server.reservePort(), ...credentials }
    const file = (name: string) => join(server.directory, name)
    const mariadbd = [
      `${prefix}/usr/sbin/mariadbd`,
      '--no-defaults',
      `--basedir=${prefix}/usr`,
      `--datadir=${file('data')}`,
      '--innodb-log-file-size=16M',
      '--innodb-use-native-aio=OFF',
      '--innodb-flush-log-at-trx-commit=2',
    ]
    const tables = ['system_tables', 'system_tables_data'].map(
      (name) => `${prefix}/usr/share/mysql/mysql_${name}.sql`,
    )
    await writeFile(file('first.sql'), 'CREATE DATABASE mysql;\nUSE mysql;\n')
    const bootstrap = `mkdir data && cat first.sql ${tables.join(' ')} | "$@" --bootstrap`
    await server.run(['sh', '-c', bootstrap, 'sh', ...mariadbd])
    const { user, password } = credentials
    await writeFile(
      file('init.sql'),
      `GRANT ALL ON *.* TO ${user} IDENTIFIED BY '${password}' WITH GRANT OPTION;\n`,
    )
    const options = [
      `--bind-address=${host}`,
      `--port=${connection.port}`,
      `--socket=${file('socket')}`,
      `--init-file=${file('init.sql')}`,
      '--skip-name-resolve',
      '--character-set-server=utf8mb4',
      '--log-bin=binlog',
      '--binlog-format=ROW',
      '--binlog-row-metadata=FULL',
      ...more,
    ]
    await server.launch({
      commands: [[...mariadbd, ...options]],
      async isReady() {
        await (await createConnection(connection)).end()
        return true
      },
    })
    return { connection }
  })
}
