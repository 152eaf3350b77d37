// Keepalive detects an unreachable client, so that it does not keep its partitions.
import { connect } from '@naru/client'
import { TcpProxy } from '@naru/fakes'
import { expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { GrpcMember } from '../support/grpc-member.ts'

it('removes an unreachable client from its group', async () => {
  const settings = ['naru.grpc.listeners=127.0.0.1:0', 'naru.grpc.keepalive.ms=1000']
  await using broker = await BrokerProcess.start(settings)
  await using client = await connect(broker.bootstrap)
  await client.admin.createTopic('held', { partitions: 1 })
  const [host, port] = broker.grpcAddress.split(':') as [string, string]
  await using proxy = await TcpProxy.start({ host, port: Number(port) })
  using member = new GrpcMember(`127.0.0.1:${proxy.port}`, { group: 'g', topics: ['held'] })
  await member.until('the partition', () => member.partitions.length === 1)

  proxy.upstream.block()
  proxy.downstream.block()
  await eventually('the group is empty', async () => {
    const { members } = await client.admin.groups.describe('g')
    return members.length === 0 || undefined
  })
  expect(member.partitions).toEqual([0])
})
