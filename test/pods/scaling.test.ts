// More and fewer pods, and more and fewer shards in each.
import { expect } from 'vitest'
import { commandsOf } from '../support/guide-examples.ts'
import { useRelease } from './release.ts'

const { release, scenario } = useRelease('scaling', (release) => release.install())
const { client, namespace } = release
const guide = 'docs/guides/KUBERNETES.md'
const secondShards = [10000, 10001, 10002]

const registered = async () =>
  (await client.items<{ id: number }>('broker list')).map(({ id }) => id)

scenario('scaling out moves replicas to the new broker', async () => {
  for (const command of commandsOf(guide, 'Scaling out')) await release.follow(command)
  expect(await release.brokersWithReplicas()).toEqual([0, 1, 2, 3])
  expect(await release.voters()).toEqual([0, 1, 2])
})

scenario('scaling in removes the broker and its volume', async () => {
  for (const command of commandsOf(guide, 'Scaling in')) await release.follow(command)
  expect(await release.brokersWithReplicas()).toEqual([0, 1, 2])
  expect(await registered()).toEqual([0, 1, 2])
})

scenario('added shards receive replicas', async () => {
  await release.set('broker.shards=2')
  await release.waitForPods()
  await client.naru('cluster rebalance --yes')
  expect(await release.brokersWithReplicas()).toEqual([0, 1, 2, ...secondShards])
})

scenario('a pod with shards regains its replicas on an empty volume', () =>
  release.deleteVolumes('naru-1'),
)

scenario('a deleted pod with shards returns', async () => {
  await namespace.kubectl(['delete', 'pod', 'naru-2'])
})

scenario('drained shards can be removed', async () => {
  await client.naru(`broker decommission ${secondShards.join(' ')} --drain-only --yes`)
  await release.set('broker.shards=1')
  await release.waitForPods()
  await client.naru(`broker decommission ${secondShards.join(' ')} --yes`)
  expect(await registered()).toEqual([0, 1, 2])
})
