/** Elasticsearch, embedded from its jars on Maven Central: the core, without X-Pack. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fromMaven } from './install.ts'
import { host, responds, Server, smallJvm } from './server.ts'

const launcher = `
import org.elasticsearch.common.settings.Settings;
import org.elasticsearch.env.Environment;
import org.elasticsearch.node.Node;
import org.elasticsearch.transport.Netty4Plugin;

class Launcher {
  public static void main(String[] args) throws Exception {
    var settings = Settings.builder();
    for (var arg : args) settings.put(arg.split("=")[0], arg.split("=")[1]);
    var environment = new Environment(settings.build(), null);
    new Node(environment, java.util.List.of(Netty4Plugin.class), true) {}.start();
    Thread.currentThread().join();
  }
}`

export async function startElasticsearch() {
  const jars = await fromMaven(
    'org.elasticsearch:elasticsearch:7.17.29',
    'org.elasticsearch.plugin:transport-netty4-client:7.17.29',
    'org.apache.logging.log4j:log4j-core:2.17.1',
  )
  return Server.create('elasticsearch', {}, async (server) => {
    await writeFile(join(server.directory, 'Launcher.java'), launcher)
    const java = ['java', ...smallJvm, '-cp', `${jars}/*`, 'Launcher.java']
    return launchSearchNode(server, (settings) => [...java, ...settings])
  })
}

/** Launches a single-node cluster of Elasticsearch or OpenSearch. */
export async function launchSearchNode(
  server: Server,
  commandOf: (settings: string[]) => string[],
) {
  const port = await server.reservePort()
  const url = `http://${host}:${port}`
  const settings = [
    `path.home=${server.directory}`,
    'node.name=test',
    'discovery.type=single-node',
    `network.host=${host}`,
    `http.port=${port}`,
    `transport.port=${await server.reservePort()}`,
    'cluster.routing.allocation.disk.threshold_enabled=false',
  ]
  await server.launch({
    commands: [commandOf(settings)],
    isReady: () => responds(`${url}/_cluster/health?wait_for_status=yellow&timeout=1s`),
  })
  return { url }
}
