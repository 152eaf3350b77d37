import { expect, it } from 'vitest'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import { Application, callLimitMs } from './application.ts'
import { clusterOptions, randomApplicationOptions, timeouts } from './application-options.ts'
import { delayTraffic } from './faults.ts'
import { OperationLog } from './operation-log.ts'

it.each([
  ['before', 3],
  ['during', 3],
  ['after', 0],
])('gives a call that starts %s a traffic delay %i more request timeouts', async (start, count) => {
  const cluster = new ReplicationCluster(1, clusterOptions(1))
  const { random } = cluster
  const operations = new OperationLog()
  const options = randomApplicationOptions(random)
  const application = new Application('a', { cluster, options, operations, log() {} })
  const hang = () => void application.call('send', callLimitMs, () => new Promise(() => {}))
  const deadlineMs = application.nowMs + callLimitMs + count * timeouts.requestMs

  if (start === 'before') hang()
  const { heal } = delayTraffic({ cluster, random, applications: [application] })
  if (start === 'after') heal?.()
  if (start !== 'before') hang()

  await cluster.runUntil(deadlineMs - 1, () => false)
  expect(operations.violations).toEqual([])
  await cluster.runUntil(deadlineMs + 1, () => false)
  expect(operations.violations).toEqual([expect.stringContaining('a call settles by its deadline')])
})
