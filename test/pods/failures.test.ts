// Deleted and broken pods, and deleted volumes, in a release with the default values.
import { expect } from 'vitest'
import { commandsOf } from '../support/guide-examples.ts'
import { waitFor } from './namespace.ts'
import { useRelease } from './release.ts'

const { release, scenario } = useRelease('failures', (release) => release.install())
const { client, namespace, workload } = release
const brokers = ['naru-0', 'naru-1', 'naru-2']

scenario('a new release is healthy, as the guide describes', async () => {
  await release.follow(commandsOf('docs/guides/KUBERNETES.md', 'Installing').at(-1))
})

scenario('a deleted pod returns', async () => {
  await namespace.kubectl(['delete', 'pod', 'naru-1'])
})

// The new pod may start while the old one still holds the lock of the volume, and then exits.
scenario('a force-deleted pod returns', async () => {
  await namespace.kubectl(['delete', 'pod', 'naru-0', '--force'])
  await release.waitForPods()
  await release.expectRestarts()
})

scenario('all pods return after they are force-deleted at once', async () => {
  await namespace.kubectl(['delete', 'pod', ...brokers, '--force'])
  await release.waitForPods()
  await release.expectRestarts()
})

scenario('every volume can be replaced in turn, paced by readiness alone', async () => {
  const claims = async () =>
    (await namespace.list<{ metadata: { uid: string } }>('pvc')).map(({ metadata }) => metadata.uid)
  const before = await claims()
  for (const broker of brokers) {
    await release.deleteVolumes(broker)
    await release.waitForPods()
    await workload.waitForProgress()
  }
  expect(new Set([...before, ...(await claims())]).size).toBe(2 * brokers.length)
  expect(await release.voters()).toEqual([0, 1, 2])
})

scenario('a rolling update stops no broker while another is down', async () => {
  await namespace.kubectl(['set', 'image', 'pod/naru-0', 'broker=registry.invalid/missing'])
  // The Service may still lead to the broken pod.
  const survivor = `naru-1.naru-brokers.${namespace.name}.svc.cluster.local`
  await waitFor(async () => {
    const partitions = await client.items<{ isr: number[] }>(`partition list -b ${survivor}`)
    return partitions.some(({ isr }) => isr.includes(0)) ? ['broker 0 is in sync'] : []
  })
  const uids = async () => (await release.pods()).map(({ metadata }) => metadata.uid)
  const before = await uids()
  await release.set('broker.config.num\\.partitions=2')
  await release.waitForLog('naru-2', 'stop-delayed')
  // A new client needs the Service and the DNS name of the terminating pod.
  await workload.verify()
  expect(await uids()).toEqual(before)
  await namespace.kubectl(['delete', 'pod', 'naru-0'])
})

scenario('uninstalling ends all pods, and a new release continues on their volumes', async () => {
  await namespace.helm(['uninstall', 'naru'])
  await release.waitForOnly()
  await release.installChart()
})
