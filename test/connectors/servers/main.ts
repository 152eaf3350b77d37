/** `npm run servers -- NAME` runs one server until it is interrupted. */
import { once } from 'node:events'
import { startActiveMq } from './activemq.ts'
import { startElasticsearch } from './elasticsearch.ts'
import { startHdfs } from './hdfs.ts'
import { startMariaDb } from './mariadb.ts'
import { startMongoDb } from './mongodb.ts'
import { startMySql } from './mysql.ts'
import { startOpenSearch } from './opensearch.ts'
import { startOpenSsh } from './openssh.ts'
import { startPostgres } from './postgres.ts'
import { startSeaweedFs } from './seaweedfs.ts'
import type { Server } from './server.ts'
import { startVsftpd } from './vsftpd.ts'

const servers: Readonly<Record<string, () => Promise<Server>>> = {
  activemq: startActiveMq,
  elasticsearch: startElasticsearch,
  hdfs: startHdfs,
  mariadb: startMariaDb,
  mongodb: startMongoDb,
  mysql: startMySql,
  opensearch: startOpenSearch,
  openssh: startOpenSsh,
  postgres: startPostgres,
  async seaweedfs() {
    const server = await startSeaweedFs()
    await server.createBuckets()
    return server
  },
  vsftpd: startVsftpd,
}

const name = process.argv[2] ?? ''
const start = servers[name]
if (start === undefined) {
  console.error(`Usage: npm run servers -- ${Object.keys(servers).join('|')}`)
  process.exit(2)
}
const interrupted = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
console.error(`Starting ${name}. The first start downloads it.`)
await using server = await start()
console.log(JSON.stringify({ ...server, user: server.user }, null, 2))
console.error('Press Ctrl-C to stop the server and delete its data.')
await interrupted
