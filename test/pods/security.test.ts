// A release with TLS and users. Its hook creates the workload's topic, user and ACL.
import { randomUUID, X509Certificate } from 'node:crypto'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { issueCertificate } from '@naru/platform/tls'
import { expect } from 'vitest'
import { commandsOf } from '../support/guide-examples.ts'
import { root } from '../support/sources.ts'
import { loginProperties } from './client-pod.ts'
import { type Pod, waitFor } from './namespace.ts'
import { type Release, useRelease } from './release.ts'

const guide = 'docs/guides/KUBERNETES.md'
const authority = issueCertificate({ commonName: 'Test CA' })
const credentials = { ca: authority.cert, admin: randomUUID(), shop: randomUUID() }

const { release, scenario } = useRelease('security', install)
const { client, namespace, workload } = release
const domain = `${namespace.name}.svc.cluster.local`

/** The entries of the TLS Secret, with a new certificate for the names that the guide requires. */
function newKeystore(...externalHosts: string[]) {
  const hosts = [`naru.${domain}`, `*.naru-brokers.${domain}`, ...externalHosts]
  const { key, cert } = issueCertificate({ commonName: 'naru', hosts }, authority)
  const stringData = { 'tls-combined.pem': key + cert, 'ca.crt': authority.cert }
  return { stringData, serialNumber: new X509Certificate(cert).serialNumber }
}

async function install(release: Release): Promise<void> {
  const { stringData } = newKeystore()
  await namespace.add('Secret', { metadata: { name: 'naru-tls' }, stringData })
  await release.follow(commandsOf(guide, 'TLS and users')[0], { 'change-me': credentials.admin })
  const login = loginProperties('admin', credentials.admin)
  const entries = { 'client.properties': login, SHOP_PASSWORD: credentials.shop }
  await namespace.add('Secret', { metadata: { name: 'apply' }, stringData: entries })
  const values = [
    'tls.secretName=naru-tls',
    'auth.usersSecret=naru-users',
    'apply.credentialsSecret=apply',
    'apply.secretName=apply',
  ]
  const file = join(import.meta.dirname, 'resources.yaml')
  await release.install({ values, flags: [`--set-file=apply.file=${file}`], credentials })
}

async function nodeAddress(): Promise<string> {
  const [pod] = await namespace.list<Pod>('pods', '--field-selector=metadata.name=client')
  return pod?.status.hostIP ?? ''
}

async function externalAddress(service: string, port: 'kafka' | 'grpc'): Promise<string> {
  const path = `jsonpath={.spec.ports[?(@.name=="${port}")].nodePort}`
  return `${await nodeAddress()}:${await namespace.kubectl(['get', 'service', service, '-o', path])}`
}

/** Runs the guide's command with its properties, for another user or command. */
async function runAs(username: string, password: string, command: string): Promise<string> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-login-'))
  const file = join(directory.path, 'admin.properties')
  const page = readFileSync(join(root, guide), 'utf8')
  const [properties = ''] = /^bootstrap\.servers=naru\.NAMESPACE[^`]+/m.exec(page) ?? []
  const login = properties.replace('=admin', `=${username}`).replace('change-me', password)
  writeFileSync(file, login.replace('NAMESPACE', namespace.name))
  const [example] = commandsOf(guide, 'Running commands with TLS and users')
  return await release.follow(example, { 'admin.properties': file, 'cluster health': command })
}

scenario(
  'the hook applies the resource file at installation, and then changes nothing',
  async () => {
    expect(await client.naru('user list')).toContain('shop')
    await release.set('apply.prune=false')
    expect(await namespace.kubectl(['logs', 'job/naru-apply'])).toContain('no changes')
  },
)

scenario('helm test logs in as the super user', async () => {
  await namespace.helm(['test', 'naru', '--timeout=10m'])
})

scenario('brokers require TLS, a password and an ACL', async () => {
  const { admin, shop } = credentials
  await runAs('admin', admin, 'cluster health --until healthy --timeout 5m')
  await expect(runAs('admin', shop, 'topic list')).rejects.toThrow(/authenticat/i)
  await expect(runAs('shop', shop, 'topic create other')).rejects.toThrow('AUTHORIZATION_FAILED')
  const plaintext = namespace.kubectl(['exec', 'naru-0', '--', 'naru', 'topic', 'list'])
  await expect(plaintext).rejects.toThrow('TLS')
})

scenario('brokers present a renewed certificate without a restart', async () => {
  const uids = async () => (await release.pods()).map(({ metadata }) => metadata.uid)
  const before = await uids()
  const { stringData, serialNumber } = newKeystore(await nodeAddress())
  await namespace.kubectl([
    'patch',
    'secret',
    'naru-tls',
    '--patch',
    JSON.stringify({ stringData }),
  ])
  // The network policy closes the other ports to the client.
  const addresses = [0, 1, 2].flatMap((id) =>
    [9092, 9192, 9392].map((port) => `naru-${id}.naru-brokers.${domain}:${port}`),
  )
  await waitFor(async () => {
    const presented = await client.run('certificates', ...addresses)
    return addresses.filter((_, index) => presented[index] !== serialNumber)
  })
  expect(await uids()).toEqual(before)
})

// Without `external.host`, the chart would create a ClusterRole, outside of the namespace.
scenario('clients reach every broker through node ports, over Kafka and gRPC', async () => {
  await release.set('external.type=NodePort', `external.host=${await nodeAddress()}`)
  await release.waitForPods()
  const ofBrokers = (port: 'kafka' | 'grpc') =>
    Promise.all([0, 1, 2].map((id) => externalAddress(`naru-external-${id}`, port)))
  const bootstrap = await externalAddress('naru-external', 'kafka')
  const brokers = await client.items<{ address: string }>(
    `broker list -b ${bootstrap} --command-config /etc/client/admin.properties`,
  )
  expect(brokers.map(({ address }) => address)).toEqual(await ofBrokers('kafka'))
  const grpcAddresses = await ofBrokers('grpc')
  for (const address of [await externalAddress('naru-external', 'grpc'), ...grpcAddresses])
    expect(await client.run('grpc', address)).toEqual(expect.arrayContaining(grpcAddresses))

  await workload.stop()
  await workload.start(bootstrap)
  await namespace.kubectl(['delete', 'pod', 'naru-0'])
  await release.waitForPods()
  await workload.verify(bootstrap)
})
