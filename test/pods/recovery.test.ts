// The loss of most voters' disks, in a release of three voters and an observer.
import { expect } from 'vitest'
import { recoverQuorum, rejoin } from './recovery.ts'
import { useRelease } from './release.ts'

// Every broker has every partition, so a survivor that was in sync lacks no record.
const { release, scenario } = useRelease('recovery', (release) =>
  release.install({ values: ['broker.replicas=4'], replicas: 4 }),
)
const { client, workload } = release

async function expectVoters(voters: number[]): Promise<void> {
  await release.waitForPods()
  await client.naru('cluster health --until healthy --timeout 5m')
  expect(await release.voters()).toEqual(voters)
}

scenario('the quorum is recovered from a voter, and the observer rejoins', async () => {
  const lost = ['naru-1', 'naru-2']
  await release.deleteVolumes(...lost)
  // The empty brokers are a majority of the listed voters, but must not form a second cluster.
  for (const pod of lost) await release.waitForLog(pod, 'metadata-awaiting-controller')
  await recoverQuorum(release, { survivor: 0, lost })
  await rejoin(release, 3)
  await expectVoters([0, 1, 2])
  await workload.start()
})

scenario('the quorum is recovered from the observer after the loss of all voters', async () => {
  const lost = ['naru-0', 'naru-1', 'naru-2']
  await recoverQuorum(release, { survivor: 3, lost, flags: '--set broker.voters=0' })
  await expectVoters([0, 1, 2, 3])
  await workload.start()
})
