/** ActiveMQ Classic with its AMQP transport, embedded from its jars on Maven Central. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fromMaven } from './install.ts'
import { host, Server, smallJvm } from './server.ts'

const credentials = { username: 'naru', password: 'naru-amq-secret' }

const launcher = `
import java.util.*;
import org.apache.activemq.broker.*;
import org.apache.activemq.security.*;
import org.apache.activemq.store.kahadb.KahaDBPersistenceAdapter;

class Launcher {
  public static void main(String[] args) throws Exception {
    var broker = new BrokerService();
    broker.setUseJmx(false);
    ((KahaDBPersistenceAdapter) broker.getPersistenceAdapter()).setJournalMaxFileLength(1 << 20);
    var authentication = new SimpleAuthenticationPlugin();
    authentication.setUserPasswords(Map.of(args[1], args[2]));
    authentication.setUserGroups(Map.of(args[1], Set.of()));
    broker.setPlugins(new BrokerPlugin[] { authentication });
    broker.addConnector(args[0]);
    broker.start();
    System.out.println("ready");
    broker.waitUntilStopped();
  }
}`

export async function startActiveMq() {
  const jars = await fromMaven(
    ...['broker', 'amqp', 'kahadb-store'].map(
      (name) => `org.apache.activemq:activemq-${name}:6.3.3`,
    ),
    'org.slf4j:slf4j-simple:2.0.17',
  )
  return Server.create('activemq', {}, async (server) => {
    const port = await server.reservePort()
    const url = `amqp://${host}:${port}`
    await writeFile(join(server.directory, 'Launcher.java'), launcher)
    await server.run([
      'javac',
      '-J-XX:TieredStopAtLevel=1',
      '-proc:none',
      '-cp',
      `${jars}/*`,
      'Launcher.java',
    ])
    const java = ['java', ...smallJvm, '-cp', `.:${jars}/*`, 'Launcher']
    await server.launch({
      commands: [[...java, url, credentials.username, credentials.password]],
      // The log has one command line per start.
      isReady: async () => /^ready$/m.test(server.log.split('\n$ ').at(-1) ?? ''),
    })
    return { url, port, credentials }
  })
}
