// The coordinators' state counts for the user that sends a request, on every transport.
import * as grpc from '@grpc/grpc-js'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { allow, basicAuth, connectAs, startAclBroker, superUser } from '../support/acl-broker.ts'
import { requireResponse } from '../support/broker-driver.ts'
import { eventually } from '../support/eventually.ts'
import { methodsOf } from '../support/grpc-stub.ts'
import type { SecuredBroker } from '../support/secured-broker.ts'
import { WireClient } from '../support/wire-client.ts'

const resources = new AsyncDisposableStack()
const rejected = kafkaErrors.COORDINATOR_NOT_AVAILABLE.code
let broker: SecuredBroker

beforeAll(async () => {
  broker = resources.use(
    await startAclBroker(['alice', 'bob'], {
      'naru.group.state.max.bytes': `${1 << 20}`,
      'naru.transaction.state.max.bytes': `${1 << 20}`,
    }),
  )
  const root = resources.use(await connectAs(superUser, broker.addresses.SASL_PLAINTEXT))
  await root.admin.createTopic('orders', { partitions: 1 })
  await root.admin.acls.create(
    (['TOPIC', 'GROUP', 'TRANSACTIONAL_ID'] as const).map((type) => allow('*', 'ALL', type, '*')),
  )
})
afterAll(() => resources.disposeAsync())

async function logIn(user: string): Promise<WireClient> {
  const wire = resources.use(new WireClient(broker.addresses.SASL_PLAINTEXT))
  await wire.request(apis.saslHandshake, 1, { mechanism: 'PLAIN' })
  const authBytes = Buffer.from(`\0${user}\0${user}-secret`)
  await wire.request(apis.saslAuthenticate, 1, { authBytes })
  return wire
}

/** Long ids fill a share with few requests. */
const idOf = (name: string | number) => `${name}`.padEnd(30_000, '-')

/** The group then waits for the member, which keeps it in memory. */
async function join(wire: WireClient, name: string | number): Promise<number> {
  const response = await wire.request(apis.joinGroup, 5, {
    groupId: idOf(name),
    sessionTimeoutMs: 600_000,
    rebalanceTimeoutMs: 600_000,
    memberId: '',
    groupInstanceId: null,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    reason: null,
  })
  return requireResponse(response).errorCode
}

/** `outcome` resolves with the error of the call, or with null. */
function commitOverGrpc(user: string, name: string) {
  const channel = new grpc.Client(broker.addresses.GRPC, grpc.credentials.createInsecure())
  resources.defer(() => channel.close())
  const { path, requestSerialize, responseDeserialize } =
    methodsOf('ConsumerService')['CommitOffsets']!
  const metadata = grpc.Metadata.fromHttp2Headers(basicAuth(user))
  const request = { group: idOf(name), offsets: [{ topic: 'orders', partition: 0, offset: 0 }] }
  const { promise: outcome, resolve } = Promise.withResolvers<grpc.ServiceError | null>()
  const call = channel.makeUnaryRequest(
    path,
    requestSerialize,
    responseDeserialize,
    request,
    metadata,
    resolve,
  )
  return { call, outcome }
}

/** The principals that the broker has rejected for their share of the group state. */
function rejectedPrincipals(): string[] {
  const warnings = broker.process.log.matchAll(/^.*"group-state-limit-reached".*$/gm)
  return Array.from(warnings, ([line]) => JSON.parse(line).principal)
}

/** An open transaction keeps its id in memory. */
async function beginTransaction(wire: WireClient, name: string | number): Promise<number> {
  const transactionalId = idOf(name)
  const request = {
    producerId: -1n,
    producerEpoch: -1,
    transactionalId,
    transactionTimeoutMs: 600_000,
  }
  const initialized = requireResponse(await wire.request(apis.initProducerId, 4, request))
  if (initialized.errorCode !== 0) return initialized.errorCode
  const { producerId, producerEpoch } = initialized
  const addition = { transactionalId, producerId, producerEpoch, groupId: 'any' }
  return requireResponse(await wire.request(apis.addOffsetsToTxn, 3, addition)).errorCode
}

it("groups in use take up their user's share on every transport, and not another's", async () => {
  const [alice, bob] = [await logIn('alice'), await logIn('bob')]
  const accepted = kafkaErrors.MEMBER_ID_REQUIRED.code
  await alice.request(apis.findCoordinator, 3, { key: 'any', keyType: 0, coordinatorKeys: [] })
  // Half of the limit holds 15 of these groups.
  for (let index = 0; index < 15; index++)
    await eventually('a join', async () => (await join(alice, index)) === accepted || undefined)
  expect(await commitOverGrpc('bob', 'other').outcome).toBeNull()
  expect(rejectedPrincipals()).toEqual([])
  // The gateway retries a rejected commit until its deadline, so only the log shows the rejection.
  const { call, outcome } = commitOverGrpc('alice', 'new')
  expect(await eventually('a rejection', () => rejectedPrincipals()[0])).toBe('User:alice')
  call.cancel()
  expect(await outcome).toMatchObject({ code: grpc.status.CANCELLED })
  expect(await join(alice, 'new')).toBe(rejected)
  expect(await join(bob, 'new')).toBe(accepted)
})

it("open transactions take up their user's share, and not another's", async () => {
  const [alice, bob] = [await logIn('alice'), await logIn('bob')]
  await alice.request(apis.findCoordinator, 3, { key: 'any', keyType: 1, coordinatorKeys: [] })
  // New ids may use 75% of half of the limit, which holds 6 of these.
  for (let index = 0; index < 6; index++)
    await eventually('an id', async () => (await beginTransaction(alice, index)) === 0 || undefined)
  expect(await beginTransaction(alice, 'new')).toBe(rejected)
  expect(await beginTransaction(alice, 0)).toBe(0)
  expect(await beginTransaction(bob, 'new')).toBe(0)
})
