// Data and clusters below the baseline level. This build plays the older versions, by other ranges.
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { baselineCommit, baselineLevel } from '@naru/metadata'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { snapshotTree } from '../support/file-tree.ts'
import { naru } from '../support/naru.ts'
import { versionSupporting } from '../support/other-version.ts'
import { prepareCluster } from '../support/reported-cluster.ts'

const olderLevel = baselineLevel - 1
const older = versionSupporting({ 'metadata.version': [7, 31], 'naru.version': [1, olderLevel] })
const baseline = versionSupporting({
  'metadata.version': [7, 31],
  'naru.version': [1, baselineLevel],
})
const remedy = RegExp(`commit ${baselineCommit}.*naru cluster upgrade`, 's')

/** Starts the current version, which must exit with `message` and the remedy. */
async function expectRejection(broker: ClusterBroker, message: string): Promise<void> {
  broker.entryPoint = undefined
  broker.launch()
  expect(await broker.waitForExit()).not.toBe(0)
  expect(broker.process.tail).toContain(message)
  expect(broker.process.tail).toMatch(remedy)
  expect(broker.process.tail).not.toMatch(/\.ts:\d+/)
}

/** The real older versions do not leave this file. */
function removeMarker({ dataDirectory }: ClusterBroker): void {
  rmSync(join(dataDirectory, '__cluster_metadata/naru-baseline'))
}

it.each(['stop', 'kill'] as const)(
  'refuses older data without a write, after a %s',
  async (end) => {
    await using cluster = await prepareCluster({ size: 1 })
    const broker = cluster.broker(1)
    broker.entryPoint = older
    await broker.start()
    await using client = await connect(broker.bootstrap)
    await client.producer().send({ topic: 'orders', value: 'paid' })
    await broker[end]()
    removeMarker(broker)

    const before = snapshotTree(broker.dataDirectory)
    const message = `is at naru.version ${olderLevel}, but this version requires ${baselineLevel}`
    await expectRejection(broker, message)
    const config = join(broker.directory, 'server.properties')
    for (const command of ['recover', 'rejoin']) {
      const { stderr } = await naru(['quorum', command, '-c', config, '--yes'])
      expect(stderr).toContain(message)
    }
    expect(snapshotTree(broker.dataDirectory)).toEqual(before)
  },
)

it('reports a damaged log as such, although what remains of it is at an older level', async () => {
  await using cluster = await prepareCluster({ size: 1 })
  const broker = cluster.broker(1)
  broker.entryPoint = older
  await broker.start()
  await broker.stop()
  broker.entryPoint = baseline
  await broker.start()
  await naru(['cluster', 'upgrade', '--yes', '-b', broker.bootstrap])
  await broker.stop()
  removeMarker(broker)
  // LevelDB's write-ahead log has the entries since the last start.
  for (const file of globSync(join(broker.dataDirectory, '__cluster_metadata/*.log')))
    writeFileSync(file, readFileSync(file).fill('X', 30, 38))
  broker.entryPoint = undefined
  broker.launch()
  expect(await broker.waitForExit()).not.toBe(0)
  expect(broker.process.tail).toMatch(/corrupt|lost/)
  expect(broker.process.tail).not.toMatch(remedy)
})

it('refuses to join an older cluster, and replays its log once that is upgraded', async () => {
  await using cluster = await prepareCluster({ size: 1 })
  const [first, second] = [cluster.broker(1), await cluster.add(2)]
  first.entryPoint = older
  await first.start()
  await expectRejection(
    second,
    `The cluster is at naru.version ${olderLevel}, but broker 2 supports`,
  )

  await first.stop()
  first.entryPoint = baseline
  await first.start()
  expect(await naru(['cluster', 'upgrade', '--yes', '-b', first.bootstrap])).toMatchObject({
    code: 0,
  })
  await first.kill()
  removeMarker(first)
  first.entryPoint = undefined
  await cluster.startAll()
})
