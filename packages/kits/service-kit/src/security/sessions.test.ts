import { silentLogger } from '@naru/base'
import { type Client, NaruError, type SaslOptions } from '@naru/client'
import { expect, it } from 'vitest'
import { Sessions } from './sessions.ts'

const basic = (user: string, password = 'secret') => `Basic ${btoa(`${user}:${password}`)}`

function setUp() {
  const cluster = { password: 'secret', isReachable: true, logins: 0, openClients: 0 }
  const timers = new Set<() => void>()
  const sessions = new Sessions({
    logger: silentLogger,
    mechanism: 'PLAIN',
    cacheMs: 1,
    maxSessions: 2,
    clock: {
      setTimer(_, callback) {
        timers.add(callback)
        return { cancel: () => timers.delete(callback) }
      },
    },
    async connect(sasl: SaslOptions) {
      cluster.logins++
      if (!cluster.isReachable) throw new NaruError('NARU_UNREACHABLE', 'unreachable')
      if (!('password' in sasl) || sasl.password !== cluster.password) {
        throw new NaruError('NARU_AUTHENTICATION', 'rejected')
      }
      cluster.openClients++
      return { destroy: async () => void cluster.openClients-- } as Client
    },
  })
  const elapse = async () => {
    for (const callback of [...timers]) if (timers.delete(callback)) callback()
    await new Promise(setImmediate)
  }
  return { sessions, cluster, elapse }
}

it('logs in once for concurrent and repeated requests, but never for another password', async () => {
  const { sessions, cluster } = setUp()
  const [first] = await Promise.all([1, 2].map(() => sessions.authenticate(basic('alice'))))
  expect(await sessions.authenticate(basic('alice'))).toBe(first)
  expect(cluster.logins).toBe(1)
  await expect(sessions.authenticate(basic('alice', 'wrong'))).rejects.toMatchObject({
    statusCode: 401,
  })
})

it('closes an idle session', async () => {
  const { sessions, cluster, elapse } = setUp()
  await sessions.authenticate(basic('alice'))
  await elapse()
  await elapse()
  expect(cluster.openClients).toBe(0)
})

it('revokes a session that is in use when its password changes', async () => {
  const { sessions, cluster, elapse } = setUp()
  const session = await sessions.authenticate(basic('alice'))
  using _ = session.retain()
  cluster.password = 'new'
  await elapse()
  expect(session.signal.aborted).toBe(true)
  await expect(sessions.authenticate(basic('alice'))).rejects.toMatchObject({ statusCode: 401 })
})

it('rejects requests while the cluster cannot confirm the credentials, and then resumes', async () => {
  const { sessions, cluster, elapse } = setUp()
  const session = await sessions.authenticate(basic('alice'))
  cluster.isReachable = false
  await elapse()
  await expect(sessions.authenticate(basic('alice'))).rejects.toMatchObject({ statusCode: 503 })
  cluster.isReachable = true
  expect(await sessions.authenticate(basic('alice'))).toBe(session)
})

it('evicts only idle sessions when it is full', async () => {
  const { sessions, cluster } = setUp()
  const alice = await sessions.authenticate(basic('alice'))
  using _alice = alice.retain()
  const bob = await sessions.authenticate(basic('bob'))
  using _carol = (await sessions.authenticate(basic('carol'))).retain()
  await expect(sessions.authenticate(basic('dave'))).rejects.toMatchObject({ statusCode: 429 })
  expect([alice.signal.aborted, bob.signal.aborted, cluster.openClients]).toEqual([false, true, 2])
})

it('bounds the logins in flight', async () => {
  const { sessions, cluster } = setUp()
  await Promise.allSettled(
    Array.from({ length: 100 }, (_, i) => sessions.authenticate(basic('alice', `${i}`))),
  )
  expect(cluster.logins).toBe(32)
})
