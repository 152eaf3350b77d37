/** HDFS with one NameNode and one DataNode, from Hadoop's jars on Maven Central. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fromMaven } from './install.ts'
import { host, responds, Server, smallJvm } from './server.ts'

const logging = `log4j.rootLogger = WARN, console
log4j.appender.console = org.apache.log4j.ConsoleAppender
log4j.appender.console.layout = org.apache.log4j.SimpleLayout
`

export async function startHdfs() {
  const artifacts = ['hdfs', 'hdfs-client', 'common']
  const jars = await fromMaven(...artifacts.map((name) => `org.apache.hadoop:hadoop-${name}:3.5.0`))
  return Server.create('hdfs', {}, async (server) => {
    const { directory } = server
    const address = async () => `${host}:${await server.reservePort()}`
    const httpAddress = await address()
    const properties = Object.entries({
      'fs.defaultFS': `hdfs://${await address()}`,
      'hadoop.tmp.dir': directory,
      'dfs.replication': 1,
      'dfs.heartbeat.interval': 1,
      // Closing a file polls the NameNode, by default after 400 ms.
      'dfs.client.block.write.locateFollowingBlock.initial.delay.ms': 20,
      'dfs.client.block.write.locateFollowingBlock.retries': 12,
      'dfs.namenode.safemode.extension': 0,
      'dfs.namenode.http-address': httpAddress,
      'dfs.datanode.hostname': host,
      'dfs.datanode.address': await address(),
      'dfs.datanode.http.address': await address(),
      'dfs.datanode.ipc.address': await address(),
    }).map(([name, value]) => `<property><name>${name}</name><value>${value}</value></property>`)
    const site = `<configuration>${properties.join('\n')}</configuration>`
    await writeFile(join(directory, 'hdfs-site.xml'), site)
    await writeFile(join(directory, 'log4j.properties'), logging)
    for (const name of ['hdfs', 'datanode', 'static'])
      await mkdir(join(directory, 'webapps', name), { recursive: true })

    const java = ['java', ...smallJvm, `-Djava.io.tmpdir=${directory}`, '-cp', `.:${jars}/*`]
    const nameNode = [...java, 'org.apache.hadoop.hdfs.server.namenode.NameNode']
    const dataNode = [...java, 'org.apache.hadoop.hdfs.server.datanode.DataNode']
    const url = `http://${httpAddress}`
    const state = `${url}/jmx?qry=Hadoop:service=NameNode,name=FSNamesystemState`
    await server.run([...nameNode, '-format'])
    await server.launch({
      commands: [nameNode, dataNode],
      isReady: () =>
        responds(
          state,
          /"NumLiveDataNodes" : 1.*"Operational"|"Operational".*"NumLiveDataNodes" : 1/s,
        ),
    })
    return { url }
  })
}
