import { connect } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { BrokerDriver } from '../support/broker-driver.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { naru } from '../support/naru.ts'

it('naru cluster upgrade enables transactions and share groups', async () => {
  await using broker = await BrokerProcess.start([])
  await using client = await connect(broker.bootstrap)
  await client.admin.createTopic('orders', { partitions: 1 })
  await client.admin.cluster.updateFeatures([
    { feature: 'naru.version', level: 2, kind: 'safe-downgrade' },
  ])
  const upgrade = (...args: string[]) =>
    naru(['cluster', 'upgrade', '-b', broker.bootstrap, ...args])
  const transact = () =>
    client.producer({ transactionalId: 'billing' }).transaction(async (tx) => {
      await tx.send({ topic: 'orders', value: 'paid' })
    })
  await using driver = new BrokerDriver(broker.bootstrap)
  const joinShareGroup = () =>
    driver.requestRaw(apis.shareGroupHeartbeat, 1, {
      groupId: 'jobs',
      memberId: 'worker',
      memberEpoch: 0,
      rackId: null,
      subscribedTopicNames: ['orders'],
    })

  expect((await upgrade('--feature', 'naru.version=99', '--yes')).stderr).toContain('supports 1 to')
  expect((await upgrade('--dry-run')).stdout).toContain('naru.version from 2 to')
  await expect(transact()).rejects.toThrow('naru cluster upgrade')
  expect(await joinShareGroup()).toMatchObject({ errorCode: kafkaErrors.UNSUPPORTED_VERSION.code })
  expect((await upgrade('--feature', 'share.version=2', '--yes')).stderr).toContain('naru.version')
  expect(await upgrade('--yes')).toMatchObject({ code: 0 })
  expect(await client.admin.cluster.features()).toContainEqual(
    expect.objectContaining({ feature: 'share.version', level: 2 }),
  )
  expect(await joinShareGroup()).not.toMatchObject({
    errorCode: kafkaErrors.UNSUPPORTED_VERSION.code,
  })
  await transact()
})
