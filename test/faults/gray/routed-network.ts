/**
 * Gives each broker a network namespace and a DNS name. Needs the sandbox, whose own namespace has
 * the clients and the name server, and routes between the brokers.
 */
import { createSocket, type RemoteInfo } from 'node:dgram'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run } from '../../support/run.ts'

const nameServer = '10.0.0.1'
/** The resolver waits for a slow response, and bypasses a local cache such as systemd-resolved. */
const resolverFiles = {
  'resolv.conf': `nameserver ${nameServer}\noptions timeout:30\n`,
  'nsswitch.conf': 'hosts: files dns\n',
}

export const hostNameOf = (id: number) => `broker-${id}.naru.test`
const addressOf = (id: number) => `10.0.${id}.2`

export class RoutedNetwork {
  /** The time that the name server takes to respond. */
  dnsDelayMs = 0
  readonly #socket = createSocket('udp4').on('message', (query, from) => this.#respond(query, from))

  static async create(): Promise<RoutedNetwork> {
    const network = new RoutedNetwork()
    writeFileSync('/proc/sys/net/ipv4/ip_forward', '1')
    await run('ip', ['address', 'add', nameServer, 'dev', 'lo'])
    await once(network.#socket.bind(53, nameServer), 'listening')
    for (const [name, content] of Object.entries(resolverFiles)) {
      writeFileSync(join(tmpdir(), name), content)
      await run('mount', ['--bind', join(tmpdir(), name), join('/etc', name)])
    }
    return network
  }

  /** Creates the namespace of a broker. Returns the command that runs its arguments there. */
  async addHost(id: number): Promise<string[]> {
    const namespace = join(tmpdir(), `network-${id}`)
    const [link, gateway] = [`broker${id}`, `10.0.${id}.1`]
    writeFileSync(namespace, '')
    await run('unshare', [`--net=${namespace}`, 'true'])
    const outside = [
      `link add ${link} up type veth peer name eth0 netns ${namespace}`,
      `address add ${gateway}/24 dev ${link}`,
    ]
    const inside = [
      'link set lo up',
      'link set eth0 up',
      `address add ${addressOf(id)}/24 dev eth0`,
      `route add default via ${gateway}`,
    ]
    await run('ip', ['-batch', '-'], { input: outside.join('\n') })
    await run('nsenter', [`--net=${namespace}`, 'ip', '-batch', '-'], { input: inside.join('\n') })
    return ['nsenter', `--net=${namespace}`]
  }

  /** Silently drops the packets of at least `minBytes` from one broker to another. */
  async drop(from: number, to: number, minBytes = 0): Promise<void> {
    const route = ['-s', addressOf(from), '-d', addressOf(to)]
    const length = ['-m', 'length', '--length', `${minBytes}:65535`]
    await run('iptables', ['-A', 'FORWARD', ...route, ...length, '-j', 'DROP'])
  }

  async heal(): Promise<void> {
    this.dnsDelayMs = 0
    await run('iptables', ['-F', 'FORWARD'])
  }

  /** Responds with an address to a query for a broker's A record, else with none (RFC 1035). */
  #respond(query: Buffer, { address, port }: RemoteInfo): void {
    const headerBytes = 12
    const question = query.subarray(headerBytes, query.indexOf(0, headerBytes) + 5)
    const isTypeA = question.readUInt16BE(question.length - 4) === 1
    const id = isTypeA ? /broker-(\d+)/.exec(question.toString('latin1'))?.[1] : undefined
    const header = [...query.subarray(0, 2), 0x81, 0x80, 0, 1, 0, id ? 1 : 0, 0, 0, 0, 0]
    // A pointer to the question's name, type A, class IN, a TTL of 30 s, and four bytes of data.
    const fields = [0xc0, headerBytes, 0, 1, 0, 1, 0, 0, 0, 30, 0, 4]
    const record = id ? [...fields, ...addressOf(Number(id)).split('.').map(Number)] : []
    const response = Buffer.from([...header, ...question, ...record])
    setTimeout(() => this.#socket.send(response, port, address), this.dnsDelayMs)
  }
}
