import { join } from 'node:path'
import { expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import type { ServiceProcess } from '../support/service-process.ts'
import { ConnectCluster, throwIfFailed } from './connect-cluster.ts'

const settings = {
  'plugin.path': join(import.meta.dirname, 'plugin'),
  'value.converter': 'StringConverter',
  'exactly.once.source.support': 'enabled',
  'scheduled.rebalance.max.delay.ms': '500',
}

it('workers share an exactly-once source through a zombie, a new task count and a shutdown', async () => {
  await using cluster = await ConnectCluster.start({ settings })
  const first = cluster.worker
  const sequences = async () => {
    const values = (await cluster.records('sequences')).map(({ value }) =>
      String(value).split(':').map(Number),
    )
    return [0, 1, 2, 3, 4, 5].map((id) => values.filter(([each]) => each === id).map(([, n]) => n))
  }
  /** Waits until each worker runs its number of tasks, and then until all sequences advance. */
  const settle = async (...expected: [ServiceProcess, number][]) => {
    await eventually(`task counts ${expected.map(([, count]) => count)}`, async () => {
      const { tasks } = (await cluster.call('GET /connectors/s/status', undefined, expected[0]![0]))
        .body
      throwIfFailed(tasks)
      const countOf = ({ url }: ServiceProcess) =>
        tasks.filter(
          (task: { state: string; worker_id: string }) =>
            task.state === 'RUNNING' && url.endsWith(task.worker_id),
        ).length
      return expected.every(([worker, count]) => countOf(worker) === count) || undefined
    })
    const before = await sequences()
    await eventually(
      'all sequences advance',
      async () =>
        (await sequences()).every(({ length }, id) => length > before[id]!.length) || undefined,
    )
  }

  await cluster.put('s', { 'connector.class': 'Sequences', topic: 'sequences', 'tasks.max': '4' })
  await settle([first, 4])
  const second = await cluster.startWorker()
  await settle([first, 2], [second, 2])

  // Concurrent writers fence each other, and exactly one creates the connector.
  const config = { 'connector.class': 'Login', password: 'x' }
  const request = { name: 'once', config, initial_state: 'STOPPED' }
  const responses = await Promise.all(
    [first, second, first, second].map((worker) =>
      cluster.call('POST /connectors', request, worker),
    ),
  )
  expect(responses.map(({ status }) => status).sort()).toEqual([201, 409, 409, 409])

  // The zombie keeps tasks whose ids the next generation does not use.
  await second.signal('SIGSTOP')
  // Unlike the worker, this stand-in for its last task never notices that it was replaced.
  const zombie = await cluster.client
    .producer({ transactionalId: 'connect-cluster-s-3' })
    .beginTransaction()
  await zombie.send({ topic: 'sequences', value: '3:0' }).catch(() => {})
  await cluster.call('PATCH /connectors/s/config', { 'tasks.max': '2' }, first)
  await settle([first, 2])
  await expect(zombie.commit()).rejects.toMatchObject({ kind: 'fatal' })
  await second.signal('SIGCONT')
  await settle([first, 1], [second, 1])

  expect(await first.terminate('SIGTERM')).toBe(0)
  await settle([second, 2])
  for (const sequence of await sequences()) expect(sequence).toEqual([...sequence.keys()])
})
