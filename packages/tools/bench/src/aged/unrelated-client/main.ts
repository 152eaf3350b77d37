/** The thread of `UnrelatedClient`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import type { Address } from '@naru/base'
import { connect } from '@naru/client'
import { clientSoftware } from '@naru/client/internal'
import { apis } from '@naru/protocol'
import { recoveryTimeoutMs } from '../../partition-stalls.ts'
import { call, isDisconnect, RequestConnection } from '../request-connection.ts'
import type { UnrelatedClientOptions, Waits } from './index.ts'

/** Writes are rarer, because their cost is part of every measurement of the brokers' CPU time. */
const intervalsMs: Waits = { apiVersions: 20, produce: 200, commit: 200 }

const { bootstrap, brokers, topic, groupIds } = workerData as UnrelatedClientOptions
const timeouts = { requestTimeoutMs: recoveryTimeoutMs, retryTimeoutMs: recoveryTimeoutMs }
const client = await connect(bootstrap, timeouts)
const producer = client.producer()
const inFlight = new Set<Promise<unknown>>()
let waits: Waits = { apiVersions: 0, produce: 0, commit: 0 }

async function repeat(kind: keyof Waits, send: () => Promise<unknown>): Promise<never> {
  for (;;) {
    const startMs = performance.now()
    const request = send()
    inFlight.add(request)
    await request.finally(() => {
      inFlight.delete(request)
      waits[kind] = Math.max(waits[kind], performance.now() - startMs)
    })
    await sleep(intervalsMs[kind])
  }
}

/** The first request of a connection is not timed: no client waits for a broker that is down. */
async function ping(broker: Address): Promise<never> {
  const request = call(apis.apiVersions, 3, clientSoftware)
  for (;;) {
    using connection = new RequestConnection(broker)
    try {
      await connection.send(request)
      await repeat('apiVersions', () => connection.send(request))
    } catch (error) {
      if (!isDisconnect(error)) throw error
    }
    await sleep(intervalsMs.produce)
  }
}

parentPort?.on('message', () => {
  void Promise.allSettled(inFlight).then(() =>
    // The waits of those requests are recorded by continuations that may not have run yet.
    setImmediate(() => {
      parentPort?.postMessage(waits)
      waits = { apiVersions: 0, produce: 0, commit: 0 }
    }),
  )
})

const offsets = [{ topic, partition: 0, offset: 0n, leaderEpoch: -1, metadata: '' }]
await Promise.all([
  ...brokers.map(ping),
  ...brokers.map((_, partition) =>
    repeat('produce', () => producer.send({ topic, partition, value: 'x' })),
  ),
  ...groupIds.map((groupId) =>
    repeat('commit', () => client.admin.groups.commit(groupId, offsets)),
  ),
])
