// `naru broker drain`, and the removal of a drained log directory.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connect } from '@naru/client'
import { cordonKey } from '@naru/model'
import { expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { naru, startNaru } from '../support/naru.ts'
import { isExtended } from '../support/run-length.ts'
import { placementOf, startTwoDiskCluster } from '../support/two-disk-cluster.ts'

const timeoutMs = 300_000
const topic = 'orders'
const partitions = [0, 1, 2, 3]
const clientOptions = { retryTimeoutMs: 60_000, requestTimeoutMs: 60_000 }
const settings = {
  'broker.session.timeout.ms': '60000',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
}

/** Commits two of every three transactions until `isDone`. Resolves with the committed values. */
async function transact(client: Client, isDone: () => boolean): Promise<string[]> {
  const producer = client.producer({ transactionalId: 'drain' })
  const committed: string[] = []
  const abort = new Error('abort')
  for (let serial = 0; !isDone(); serial++) {
    const values = partitions.map((partition) => `${partition}:${serial}`)
    await producer
      .transaction(async (tx) => {
        await Promise.all(values.map((value, partition) => tx.send({ topic, partition, value })))
        // The short form paces the load while a transaction is open, so that moves still meet one.
        if (!isExtended) await sleep(200)
        if (serial % 3 === 2) throw abort
      })
      .then(
        () => committed.push(...values),
        (error: unknown) => expect(error).toBe(abort),
      )
  }
  return committed
}

async function readCommitted(bootstrap: string): Promise<string[]> {
  const args = [
    'consume',
    topic,
    '--bootstrap',
    bootstrap,
    '--exit',
    '--isolation',
    'read_committed',
    '-f',
    '%v\\n',
  ]
  const { stdout, stderr, code } = await naru(args)
  expect(code, stderr).toBe(0)
  return stdout.trim().split('\n')
}

it(
  'drains leaders, followers and coordinators under transactions, and replaces the disk',
  async () => {
    await using cluster = await startTwoDiskCluster({ settings })
    await using client = await connect(cluster.bootstrap, clientOptions)
    const { admin } = client
    const assignments = partitions.map((partition) => ({ partition, replicas: [1] }))
    await admin.createTopic(topic, { assignments })
    await admin.partitions.reassign({ topic, partition: 1 }, [1, 2, 3])
    await admin.partitions.reassign({ topic, partition: 2 }, [2, 3])
    await eventually('broker 1 hands over partition 2', async () => {
      const placement = await placementOf(admin, 1, topic)
      return placement.flat().length === 3 || undefined
    })
    await admin.partitions.reassign({ topic, partition: 2 }, [2, 3, 1])
    const broker = cluster.broker(1)
    const [a = '', b = ''] = broker.logDirectories
    const drain = async (...args: string[]) => {
      const result = await naru(['broker', 'drain', '1', ...args, '--bootstrap', cluster.bootstrap])
      expect(result.code, result.stderr).toBe(0)
      return result
    }
    let isDone = false
    const writing = transact(client, () => isDone)
    try {
      expect((await drain(a)).stderr).toContain(`${a} still has the metadata log`)
      expect(await placementOf(admin, 1, topic)).toEqual([[], ['0', '1', '2', '3']])
      await drain(a, '--cancel')
      const { stdout, stderr } = await drain(b)
      expect(stdout).toContain(`drained ${b} of broker 1`)
      expect(stderr).not.toContain('metadata log')
    } finally {
      isDone = true
    }
    const committed = await writing
    expect(committed.length).toBeGreaterThan(0)
    await admin.createTopic('later', { partitions: 4, replicas: 3 })
    await eventually('the new topic avoids the cordon', async () => {
      const [first] = await placementOf(admin, 1, 'later')
      return first?.length === 4 || undefined
    })

    // The cancel of a decommission keeps the cordon of the drained directory.
    const cordons = async () =>
      (await admin.cluster.logDirectories(1)).map(({ isCordoned }) => isCordoned)
    await admin.logDirectories.cordonAll(1)
    expect(await cordons()).toEqual([true, true])
    const cancel = ['broker', 'decommission', '1', '--cancel', '--bootstrap', cluster.bootstrap]
    expect(await naru(cancel)).toMatchObject({ code: 0 })
    expect(await cordons()).toEqual([false, true])

    expect(await broker.stop()).toBe(0)
    rmSync(b, { recursive: true })
    broker.settings.set('log.dirs', `${a},${join(broker.directory, 'c')}`)
    await broker.start()
    expect(broker.log).not.toMatch(/log-directory-missing|replicas-incomplete|stray-log/)
    expect((await readCommitted(cluster.bootstrap)).sort()).toEqual(committed.sort())
  },
  timeoutMs,
)

it(
  'resumes moves after a crash, and then starts without the drained directory',
  async () => {
    await using cluster = await startTwoDiskCluster({ size: 1, settings })
    await using client = await connect(cluster.bootstrap, clientOptions)
    const { admin } = client
    const broker = cluster.broker(1)
    const [a = '', b = ''] = broker.logDirectories
    const resource = { kind: 'broker', name: '1' } as const
    const drainArgs = (path: string) => [
      'broker',
      'drain',
      '1',
      path,
      '--bootstrap',
      broker.bootstrap,
    ]
    const untilPlaced = (name: string, expected: string[][]) =>
      eventually(`${name} is in ${JSON.stringify(expected)}`, async () => {
        const placement = await placementOf(admin, 1, name).catch(() => [])
        return JSON.stringify(placement) === JSON.stringify(expected) || undefined
      })

    // A directory that is requested in advance applies once the replica exists.
    const [rejected] = await admin.logDirectories.move(1, [{ topic, partition: 0, path: b }])
    expect(rejected?.error.name).toBe('UNKNOWN_TOPIC_OR_PARTITION')
    await admin.createTopic(topic, { partitions: 2 })
    await untilPlaced(topic, [[], ['0', '1']])
    const producer = client.producer()
    for (const partition of [0, 1])
      await producer.send({ topic, partition, value: 'x'.repeat(9_000) })

    await expect(admin.configs.alter(resource, { [cordonKey]: '/typo' })).rejects.toThrow(
      'log.dirs',
    )
    expect((await naru(drainArgs('/typo'))).stderr).toContain('LOG_DIR_NOT_FOUND')
    const interrupted = startNaru([...drainArgs(b), '--throttle', '1'])
    await untilPlaced(topic, [
      ['0+', '1+'],
      ['0', '1'],
    ])
    interrupted.child.kill()
    await interrupted.exited
    expect((await naru(drainArgs(a))).stderr).toContain('no other log directory')
    await broker.kill()
    await broker.start()
    await untilPlaced(topic, [
      ['0+', '1+'],
      ['0', '1'],
    ])
    expect((await naru([...drainArgs(b), '--throttle', 'none'])).code).toBe(0)

    await broker.kill()
    broker.settings.set('log.dirs', a)
    await broker.start()
    expect(broker.log).not.toMatch(/log-directory-missing|replicas-incomplete|stray-log/)
    expect((await readCommitted(broker.bootstrap)).map(({ length }) => length)).toEqual([
      9_000, 9_000,
    ])
  },
  timeoutMs,
)
