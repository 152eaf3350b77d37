// A new release with dedicated controllers.
import { expect } from 'vitest'
import { recoverQuorum, rejoin } from './recovery.ts'
import { useRelease } from './release.ts'

const { release, scenario } = useRelease('controllers', (release) =>
  release.install({ values: ['quorum=controllers', 'controllers.replicas=3'] }),
)
const { namespace, workload } = release
const controllers = [9000, 9001, 9002]
const activeController = async () => `naru-controller-${(await release.quorum()).leader}`

scenario('only the controllers vote', async () => {
  expect(await release.voters()).toEqual(controllers)
})

scenario("the active controller's deleted pod returns", async () => {
  await namespace.kubectl(['delete', 'pod', await activeController()])
})

scenario('the active controller regains its vote on an empty volume', async () => {
  await release.deleteVolumes(await activeController())
  await release.waitForPods()
  expect(await release.voters()).toEqual(controllers)
})

scenario('the quorum is recovered from a controller, and the brokers rejoin', async () => {
  const lost = ['naru-controller-9001', 'naru-controller-9002']
  await recoverQuorum(release, { survivor: 9000, lost })
  await rejoin(release, 0, 1, 2)
  await workload.start()
  expect(await release.voters()).toEqual(controllers)
})
