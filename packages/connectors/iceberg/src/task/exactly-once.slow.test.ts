import { type RawConfig, RetriableError } from '@naru/connect-api'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Harness } from '../testing/harness.ts'
import { commitFaults } from '../testing/memory-catalog.ts'

type Task = Awaited<ReturnType<Harness['start']>>

const routings: Readonly<Record<string, RawConfig>> = {
  'every table': { 'iceberg.tables': 'db.a,db.b' },
  'tables by pattern': {
    'iceberg.tables': 'db.a,db.b',
    'iceberg.tables.route-field': 'to',
    'iceberg.table.db.a.route-regex': 'db.a',
    'iceberg.table.db.b.route-regex': '.*b',
  },
  'tables by name': {
    'iceberg.tables': '',
    'iceberg.tables.route-field': 'to',
    'iceberg.tables.dynamic-enabled': 'true',
  },
}

const settings = {
  'iceberg.control.commit.interval-ms': '1000',
  'iceberg.tables.evolve-schema-enabled': 'true',
  'iceberg.tables.default-partition-by': 'bucket(id, 2)',
  'iceberg.tables.auto-create-props.commit.manifest.min-count-to-merge': '3',
  'iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms': '3000',
}

/** Tasks crash, and keep running as zombies, while commits and uploads fail in every way. */
async function simulate(routing: RawConfig, seed: number): Promise<void> {
  const harness = new Harness({ ...settings, ...routing }, seed)
  const { catalog, clock, random } = harness
  const below = (limit: number) => random.uint32() % limit
  const written: { id: number; to: string }[] = []
  const tags = new Set<string>()
  let tasks: Task[] = []
  const attempt = (task: Task | undefined, action: () => Promise<unknown>) =>
    action().catch((error) => {
      if (!(error instanceof RetriableError)) throw error
      tasks = tasks.filter((other) => other !== task)
    })
  const busy = new Set<Task>()
  const pollOne = async () => {
    const task = tasks[below(tasks.length || 1)]
    if (task === undefined || busy.has(task)) return
    busy.add(task)
    await attempt(task, () => task.poll(1 + below(4)))
    busy.delete(task)
  }
  catalog.storeFails = () => below(80) === 0
  catalog.onCommit = async () => {
    if (below(3) === 0) catalog.deliverDelayed()
    if (below(4) === 0) await pollOne()
    return commitFaults[below(4 * commitFaults.length)]
  }
  for (let step = 0; step < 80; step++) {
    const value = { id: step, to: below(3) === 0 ? 'db.b' : 'db.a', [`c${below(4)}`]: true }
    written.push(value)
    harness.produce([value], below(2))
    clock.timeMs += below(700)
    const task = tasks[below(tasks.length || 1)]
    const action = below(12)
    if (task === undefined || action === 0) {
      const partitions = [[0], [1], [0, 1]][below(3)]
      await attempt(undefined, async () => tasks.push(await harness.start(partitions)))
    } else if (action <= 2) {
      tasks = tasks.filter((other) => other !== task)
      if (action === 2) await attempt(task, task.close)
    } else if (action <= 5) await attempt(task, task.commitOffsets)
    const head = catalog.tables.get('db.a')?.refs['main']
    if (head !== undefined && below(20) === 0) {
      const tag = {
        ...head,
        action: 'set-snapshot-ref',
        'ref-name': `v${step}`,
        type: 'tag',
      } as const
      // A removal that is in flight cannot assert the absence of a new tag.
      catalog.deliverDelayed()
      if (catalog.metadataOf('db.a').refs['main'] === head) {
        catalog.apply('db.a', { requirements: [], updates: [tag] })
        tags.add(tag['ref-name'])
      }
    }
    await pollOne()
  }
  catalog.storeFails = () => false
  catalog.onCommit = async () => undefined
  const last = await harness.start()
  await last.poll()
  await last.close()
  catalog.deliverDelayed()
  expect(harness.errors).toEqual([])
  for (const table of ['db.a', 'db.b']) {
    const isRouted = 'iceberg.tables.route-field' in routing
    const expected = written.filter(({ to }) => !isRouted || to === table).map(({ id }) => id)
    expect(await harness.idsOf(table)).toEqual(expected)
    for (const snapshot of catalog.metadataOf(table).snapshots) {
      const entries = (await catalog.manifestsOf(snapshot)).flatMap(({ entries }) => entries)
      const rows = entries.reduce((sum, { data_file }) => sum + data_file.record_count, 0n)
      expect(snapshot.summary?.['total-records']).toBe(String(rows))
    }
  }
  expect(Object.keys(catalog.metadataOf('db.a').refs)).toEqual(expect.arrayContaining([...tags]))
}

it.each(Object.entries(routings))(
  'writes each record once to %s, despite zombies and lost responses',
  async (_, routing) => {
    const numRuns = process.env['NARU_EXTENDED'] === '1' ? 150 : 6
    await fc.assert(
      fc.property(fc.nat(), (seed) => simulate(routing, seed)),
      { numRuns, endOnFailure: true },
    )
  },
)
