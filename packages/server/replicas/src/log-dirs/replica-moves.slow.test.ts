// Moves of a sole replica. The `moves` simulation adds followers, transactions and compaction.
import { sleep } from '@naru/base'
import { idOf } from '@naru/metadata/testing'
import { describe, expect, it } from 'vitest'
import { TwoDisks } from '../testing/two-disks.ts'

/** A broker with three segments in `/a`, of which the first two records are deleted. */
async function started(seed = 1, usableBytes?: number): Promise<TwoDisks> {
  const broker = new TwoDisks(seed)
  broker.usableBytes = usableBytes
  const { clock } = broker
  await broker.start()
  for (let i = 0; i < 10; i++) await clock.drive(broker.write())
  await clock.drive(broker.replica.deleteRecords(2n))
  broker.acknowledged.splice(0, 2)
  return broker
}

async function writeWhile(broker: TwoDisks, condition: () => boolean): Promise<void> {
  while (condition()) {
    await broker.write()
    await sleep(broker.clock, 10)
  }
}

async function expectSettled(broker: TwoDisks, path: string): Promise<void> {
  await broker.until(() => !broker.isMoving && broker.logsOnDisk.length === 1)
  expect(broker.logsOnDisk).toEqual([`${path}/orders-0`])
  expect(await broker.clock.drive(broker.write())).toBe(true)
  expect(await broker.clock.drive(broker.read())).toEqual(broker.acknowledged)
}

const describeAll = ({ directories, moves }: TwoDisks) =>
  [...directories.values()].map((directory) => moves.describe(directory))

it('moves a replica back and forth under writes, storing only what it acknowledged', async () => {
  const broker = await started()
  const { clock } = broker
  for (const path of ['/b', '/a', '/b']) {
    const { leaderEpoch } = broker.controller.partition
    expect(await clock.drive(broker.move(path))).toBeUndefined()
    await clock.drive(writeWhile(broker, () => broker.isMoving))
    await expectSettled(broker, path)
    expect(broker.controller.partition.leaderEpoch).toBe(leaderEpoch + 1)
  }
})

it('keeps the modification times of segments, by which retention may date them', async () => {
  const broker = await started()
  const timeIn = (path: string) =>
    broker.disk.file(`${path}/orders-0/${'0'.repeat(20)}.log`)?.modifiedMs
  const before = timeIn('/a')
  await broker.clock.drive(broker.move('/b'))
  await expectSettled(broker, '/b')
  expect(timeIn('/b')).toBe(before ?? 'missing')
})

describe.each(['crash', 'losePower'] as const)('%s', (failure) => {
  it('at every disk operation of a move loses nothing, and the move resumes', async () => {
    const outcomes = new Set<string>()
    for (let step = 0, isFinished = false; !isFinished; step++) {
      const broker = await started(step)
      const { clock, disk } = broker
      let isAccepted = false
      let remaining = step
      const { promise: crashed, resolve } = Promise.withResolvers<void>()
      disk.onOperation = () => {
        if (remaining-- === 0) resolve()
      }
      void broker.move('/b').then(async () => {
        isAccepted = true
        await writeWhile(broker, () => broker.isMoving && remaining >= 0)
        await sleep(clock, 2_000)
        isFinished = remaining >= 0
        resolve()
      })
      await clock.drive(crashed)
      outcomes.add(broker.logsOnDisk.join())
      disk[failure]()
      await broker.start({ isStale: step % 2 === 1 })
      await broker.until(() => !broker.isMoving && broker.logsOnDisk.length === 1)
      const values = await clock.drive(broker.read())
      // The write that the crash interrupted may follow.
      expect(values.slice(0, broker.acknowledged.length), `step ${step}`).toEqual(
        broker.acknowledged,
      )
      if (isAccepted) expect(broker.logsOnDisk, `step ${step}`).toEqual(['/b/orders-0'])
    }
    expect([...outcomes]).toEqual(
      expect.arrayContaining([
        '/a/orders-0,/b/orders-0-future',
        '/a/orders-0,/b/orders-0',
        '/a/orders-0-delete,/b/orders-0',
      ]),
    )
  }, 120_000)
})

it('keeps a log that was moved away and back while older metadata is replayed', async () => {
  const broker = await started()
  for (const path of ['/b', '/a']) {
    await broker.clock.drive(broker.move(path))
    await expectSettled(broker, path)
  }
  broker.disk.crash()
  await broker.start({ isStale: true })
  await expectSettled(broker, '/a')
})

it('a topic that is deleted after a crash in the handover leaves no log', async () => {
  const broker = await started()
  broker.isControllerDown = true
  await broker.clock.drive(broker.move('/b'))
  await broker.until(() => broker.logsOnDisk.join() === '/a/orders-0,/b/orders-0')
  await broker.clock.drive(sleep(broker.clock, 1_000))
  broker.disk.crash()
  broker.isControllerDown = false
  broker.submitWhileDown({ type: 'deleteTopic', name: 'orders', topicId: idOf(0) })
  await broker.start({ isStale: true })
  await broker.until(() => broker.logsOnDisk.length === 0)
})

describe('a throttled move', () => {
  async function throttled(): Promise<TwoDisks> {
    const broker = await started()
    broker.throttle.setRate(1_000)
    await broker.clock.drive(broker.move('/b'))
    await broker.clock.drive(sleep(broker.clock, 1_000))
    return broker
  }

  it('is described as a future replica with its size and lag', async () => {
    const [[current] = [], [future] = []] = describeAll(await throttled())
    expect(current).toMatchObject({ isFuture: false, offsetLag: 0n })
    expect(future).toMatchObject({ topic: 'orders', partition: 0, isFuture: true })
    expect(future?.sizeBytes).toBeGreaterThan(0)
    expect(future?.sizeBytes).toBeLessThanOrEqual(2_200)
    expect(future?.offsetLag).toBeGreaterThanOrEqual(4n)
    expect(future?.offsetLag).toBeLessThan(10n)
  })

  it('is cancelled by naming the current directory, even if that is cordoned', async () => {
    const broker = await throttled()
    broker.cordoned.add('/a')
    expect(await broker.clock.drive(broker.move('/a'))).toBeUndefined()
    expect(broker.isMoving).toBe(false)
    await expectSettled(broker, '/a')
  })

  it('follows the deletion of records that it has copied', async () => {
    const broker = await throttled()
    await broker.clock.drive(broker.replica.deleteRecords(9n))
    broker.acknowledged.splice(0, 7)
    await expectSettled(broker, '/b')
    expect(broker.replica.log.segments).toHaveLength(1)
  })

  it('resumes after a clean shutdown', async () => {
    const broker = await throttled()
    await broker.clock.drive(broker.moves.stop())
    for (const directory of broker.directories.values()) await broker.clock.drive(directory.close())
    await broker.start()
    await expectSettled(broker, '/b')
  })
})

/** Runs `action` after each number of disk operations of a move, on a new broker. */
async function atEveryStep(
  action: (broker: TwoDisks) => void,
  check: (broker: TwoDisks) => Promise<void>,
): Promise<void> {
  for (let step = 0, remaining = -1; remaining < 0; step++) {
    const broker = await started(step)
    remaining = step
    broker.disk.onOperation = () => {
      if (remaining-- === 0) action(broker)
    }
    await broker.clock.drive(broker.move('/b'))
    await broker.until(() => !broker.isMoving)
    broker.disk.onOperation = () => {}
    if (remaining < 0)
      await check(broker).catch((cause) => Promise.reject(new Error(`step ${step}`, { cause })))
  }
}

it('a topic that is deleted at any step of a move leaves no log', async () => {
  await atEveryStep(
    (broker) => void broker.submit({ type: 'deleteTopic', name: 'orders', topicId: idOf(0) }),
    (broker) => broker.until(() => broker.logsOnDisk.length === 0),
  )
}, 120_000)

it('a target that fills up at any step of the copy stays online, and is cleaned up', async () => {
  await atEveryStep(
    ({ disk }) => {
      disk.fault = (operation, path) =>
        operation === 'write' && path.includes('-future/') ? 'ENOSPC' : undefined
    },
    async (broker) => {
      expect([...broker.directories.values()].filter(({ offline }) => offline)).toEqual([])
      await expectSettled(broker, broker.replica.directory.path)
    },
  )
}, 120_000)

it('a move never uses the disk reserve of its target', async () => {
  const broker = await started(1, 1 << 29)
  const { clock } = broker
  broker.throttle.setRate(100)
  expect(await clock.drive(broker.move('/b'))).toBeUndefined()
  broker.usableBytes = (1 << 20) + 10
  await expectSettled(broker, '/a')
  expect(await clock.drive(broker.move('/b'))).toBe('KAFKA_STORAGE_ERROR')
})

it('a target that fails at any step loses nothing', async () => {
  const outcomes = new Set<string>()
  await atEveryStep(
    ({ disk }) => {
      disk.fault = (_, path) => (path.startsWith('/b') ? 'EIO' : undefined)
    },
    async (broker) => {
      const { clock, disk } = broker
      outcomes.add(broker.replica?.directory.path)
      if (broker.replica?.directory.path === '/a')
        expect(await clock.drive(broker.write())).toBe(true)
      disk.fault = () => undefined
      disk.crash()
      await broker.start()
      await broker.until(() => !broker.isMoving)
      expect(await clock.drive(broker.read())).toEqual(broker.acknowledged)
    },
  )
  expect(outcomes).toContain('/a')
}, 120_000)

it('a target that hangs during the handover does not keep the replica paused', async () => {
  const broker = await started()
  const { clock, disk } = broker
  disk.delay = (_, path) => (path.startsWith('/b') && broker.replica.isPaused ? 60_000 : 0)
  await clock.drive(broker.move('/b'))
  await broker.until(() => broker.replica.isPaused)
  const pausedMs = clock.monotonic()
  await broker.until(() => !broker.replica.isPaused)
  expect(clock.monotonic() - pausedMs).toBeLessThan(11_000)
  await expectSettled(broker, '/a')
})

it('takes no writes while the assignment is in doubt, and fences its delayed copies', async () => {
  const broker = await started()
  const { clock } = broker
  broker.isControllerDown = true
  await clock.drive(broker.move('/b'))
  await broker.until(() => broker.delayed.length >= 2)
  expect(await clock.drive(broker.write())).toBe(false)
  expect(describeAll(broker)).toMatchObject([[{ isFuture: false }], [{ isFuture: true }]])
  broker.isControllerDown = false
  await expectSettled(broker, '/b')
  await clock.drive(broker.move('/a'))
  await expectSettled(broker, '/a')
  for (const command of broker.delayed)
    expect(await clock.drive(broker.submit(command))).toMatchObject({
      name: 'INVALID_UPDATE_VERSION',
    })
})

it("rejects moves with Kafka's errors", async () => {
  const broker = await started()
  const { clock, moves } = broker
  broker.cordoned.add('/b')
  const errors = await clock.drive(
    moves.alter([
      { topic: 'orders', partition: 0, path: '/b' },
      { topic: 'orders', partition: 1, path: '/a' },
      { topic: '../x', partition: -1, path: '/a' },
      { topic: 'other', partition: 0, path: 'b' },
    ]),
  )
  expect(errors.map((error) => error?.name)).toEqual([
    'INVALID_REPLICA_ASSIGNMENT',
    'UNKNOWN_TOPIC_OR_PARTITION',
    'UNKNOWN_TOPIC_OR_PARTITION',
    'LOG_DIR_NOT_FOUND',
  ])
})
