import { autoDemotionKey } from '@naru/model'
import { expect, it } from 'vitest'
import { ScriptedCluster } from './scripted-cluster.ts'

it('turns the demotion of a slow disk into a warning, and back', async () => {
  using cluster = await ScriptedCluster.start({ replicas: [[4, 2, 3]], cluster: { observers: 1 } })
  const isDemoted = () => cluster.committedMetadata.image.demotions.has(4)
  cluster.logDiskOf(4).stallMs = (isDurable) => (isDurable ? 250 : 0)
  await cluster.until(isDemoted, 30_000)

  cluster.configure('cluster', autoDemotionKey, 'false')
  await cluster.until(() => !isDemoted() && cluster.logged.has('demotion-warning'), 1_000)
  await cluster.runFor(20_000)
  expect(isDemoted()).toBe(false)
  expect(cluster.partitions[0]?.isr).toContain(4)
  expect(cluster.logged).not.toContain('demotion-warning-cleared')

  cluster.configure('cluster', autoDemotionKey, 'true')
  await cluster.until(() => isDemoted() && cluster.logged.has('demotion-warning-cleared'))
})
