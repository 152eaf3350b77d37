import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { naru } from '../support/naru.ts'

it('naru cluster upgrade enables transactions', async () => {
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

  expect((await upgrade('--feature', 'naru.version=99', '--yes')).stderr).toContain('supports 1 to')
  expect((await upgrade('--dry-run')).stdout).toContain('naru.version from 2 to')
  await expect(transact()).rejects.toThrow('naru cluster upgrade')
  expect(await upgrade('--yes')).toMatchObject({ code: 0 })
  await transact()
}, 120_000)
