/** Runs the configurations of deploy/proxies, with only their addresses and paths replaced. */
import { once } from 'node:events'
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import http2 from 'node:http2'
import { join } from 'node:path'
import { fromConda } from '../connectors/servers/install.ts'
import { type Command, Server } from '../connectors/servers/server.ts'
import { root } from './sources.ts'
import type { TestPki } from './test-pki.ts'

export const proxyNames = ['nginx', 'traefik'] as const
export type ProxyName = (typeof proxyNames)[number]

export const installTraefik = () => fromConda('traefik=3.7.1')

/** Resolves once the proxy forwards calls to one of three brokers. With a `pki`, it uses TLS. */
export function startProxy(name: ProxyName, brokerPorts: readonly number[], pki?: TestPki) {
  const env = { PATH: `${process.env['PATH']}:/usr/sbin` }
  return Server.create(name, { env }, async (server) => {
    const { directory } = server
    const port = await server.reservePort()
    const source = join(root, 'deploy', 'proxies', name)
    for (const file of readdirSync(source)) {
      const text = readFileSync(join(source, file), 'utf8')
        .replace(/broker-(\d)\.example\.com:9192/g, (_, id) => `127.0.0.1:${brokerPorts[id - 1]}`)
        .replace('brokers.example.com', 'localhost')
        .replace('0.0.0.0:9190', `127.0.0.1:${port}`)
        .replace(/\/etc\/(nginx\/naru|traefik)/g, directory)
        .replaceAll('/etc/naru/tls', pki?.directory ?? '')
      writeFileSync(join(directory, file), text)
    }
    pki?.write('proxy.pem', pki.broker.cert)
    pki?.write('proxy.key', pki.broker.key)
    const command = await { nginx, traefik }[name](directory, pki ? 'tls' : 'plain')
    await server.launch({ commands: [command], isReady: () => servesGrpc(port, pki) })
    return { port }
  })
}

function nginx(directory: string, variant: string): Command {
  const modules = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  const paths = modules.map((name) => `${name}_temp_path ${name};`).join(' ')
  const main = `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${paths} include ${variant}.conf; }`
  writeFileSync(join(directory, 'nginx.conf'), main)
  return ['nginx', '-p', directory, '-c', 'nginx.conf', '-e', 'stderr']
}

async function traefik(directory: string, variant: string): Promise<Command> {
  copyFileSync(join(directory, `${variant}.yml`), join(directory, 'naru.yml'))
  return [join(await installTraefik(), 'bin', 'traefik'), `--configFile=${directory}/traefik.yml`]
}

export async function servesGrpc(port: number, pki: TestPki | undefined): Promise<boolean> {
  const url = `${pki ? 'https' : 'http'}://127.0.0.1:${port}`
  const session = http2.connect(url, { ca: pki?.authority.cert }).on('error', () => {})
  const request = session.request({ 'content-type': 'application/grpc' })
  // If the server closes the connection, the request ends without a response or an error.
  const outcome = Promise.race([once(request, 'response'), once(request, 'close')])
  const [headers] = await outcome.finally(() => session.destroy())
  return headers?.[':status'] === 200
}
