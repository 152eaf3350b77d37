/** The steps of "With the Helm chart" in docs/guides/RECOVERY.md. */
import { commandsOf } from '../support/guide-examples.ts'
import { waitFor } from './namespace.ts'
import type { Release } from './release.ts'

const [stop, recover, start] = commandsOf('docs/guides/RECOVERY.md', 'With the Helm chart')

interface Recovery {
  readonly survivor: number
  /** The pods whose disks are lost. */
  readonly lost: readonly string[]
  /** Further flags of the command that starts the brokers. */
  readonly flags?: string
}

/** Recovers the quorum. The workload is stopped, because all clients must restart afterwards. */
export async function recoverQuorum(release: Release, recovery: Recovery): Promise<void> {
  const { survivor, lost, flags = '' } = recovery
  const replacements = { '[0]': `[${survivor}]`, 'recovery-0': `recovery-${survivor}` }
  await release.workload.stop()
  await release.follow(stop, replacements)
  await release.waitForOnly(`naru-recovery-${survivor}`)
  await release.follow(recover, replacements)
  await release.namespace.kubectl(['delete', 'pvc', ...lost.map((pod) => `data-${pod}`)])
  await release.follow(`${start} ${flags}`)
}

/** Rejoins brokers that have kept their disks, while the others run. */
export async function rejoin(release: Release, ...brokers: number[]): Promise<void> {
  const { namespace } = release
  const list = (ids: number[]) => release.follow(start, { '[]': JSON.stringify(ids) })
  for (const id of brokers) await release.waitForLog(`naru-${id}`, 'NARU-DIR-009')
  await list(brokers)
  for (const id of brokers) {
    const pod = `naru-recovery-${id}`
    await namespace.kubectl(['wait', '--for=condition=Ready', '--timeout=10m', `pod/${pod}`])
    const replacements = { 'naru-recovery-0': pod, 'quorum recover': 'quorum rejoin' }
    // Each restart of the failing broker locks the volume for a moment.
    await waitFor(() =>
      release.follow(recover, replacements).then(
        () => [],
        (error) =>
          String(error).includes('NARU-DIR-001') ? [String(error)] : Promise.reject(error),
      ),
    )
  }
  await list([])
  await release.waitForPods()
  await release.expectRestarts()
}
