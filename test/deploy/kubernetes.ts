/** A Kubernetes API server with etcd. It has no controllers and no kubelet, so no pod runs. */
import { generateKeyPairSync } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fromConda } from '../connectors/servers/install.ts'
import { host, Server } from '../connectors/servers/server.ts'
import { run } from '../support/run.ts'

export type Kubernetes = Awaited<ReturnType<typeof startKubernetes>>

/** Trades memory for the CPU time of Go's garbage collector. */
const env = { GOGC: '400' }

export async function startKubernetes() {
  const prefix = await fromConda(
    'kubernetes-server=1.34.3',
    'kubernetes-client=1.34.3',
    'kubernetes-helm=4.2.0',
    'etcd=3.4.16',
  )
  return Server.create('kubernetes', { env }, async (server) => {
    const path = (name: string) => join(server.directory, name)
    const port = await server.reservePort()
    const etcd = `http://${host}:${await server.reservePort()}`
    const peer = `http://${host}:${await server.reservePort()}`
    const caFile = path('apiserver.crt')
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    await writeFile(path('signing.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }))
    await writeFile(path('tokens'), 'secret,admin,admin,system:masters\n')
    const cluster = { server: `https://${host}:${port}`, 'certificate-authority': caFile }
    const kubeconfig = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: 'secret' } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }
    await writeFile(path('kubeconfig'), JSON.stringify(kubeconfig), { mode: 0o600 })
    const client =
      (name: string) =>
      (args: readonly string[], ...inputs: object[]): Promise<string> =>
        run(
          'env',
          [
            `GOGC=${env.GOGC}`,
            `HOME=${server.directory}`,
            `KUBECONFIG=${path('kubeconfig')}`,
            `${prefix}/bin/${name}`,
            ...args,
          ],
          { input: inputs.map((input) => JSON.stringify(input)).join('\n') },
        )
    const kubectl = client('kubectl')
    await server.launch({
      commands: [
        [
          `${prefix}/bin/etcd`,
          `--listen-client-urls=${etcd}`,
          `--advertise-client-urls=${etcd}`,
          `--listen-peer-urls=${peer}`,
        ],
        [
          `${prefix}/bin/kube-apiserver`,
          `--etcd-servers=${etcd}`,
          `--bind-address=${host}`,
          `--advertise-address=${host}`,
          `--secure-port=${port}`,
          '--endpoint-reconciler-type=none',
          '--authorization-mode=RBAC',
          '--watch-cache=false',
          '--enable-priority-and-fairness=false',
          '--cert-dir=.',
          '--token-auth-file=tokens',
          '--service-account-key-file=signing.key',
          '--service-account-signing-key-file=signing.key',
          '--service-account-issuer=test',
        ],
      ],
      isReady: async () => (await kubectl(['get', '--raw', '/readyz'])) === 'ok',
    })
    return { kubectl, helm: client('helm'), port, caFile }
  })
}
