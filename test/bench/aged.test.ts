// Runs `npm run bench -- aged` at its smallest size. Performance is never asserted.
import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { naru } from '../support/naru.ts'
import { root } from '../support/sources.ts'

const script = `${root}/packages/tools/bench/src/main.ts`
/** Generous, because other tests may be loading the machine. */
const timeoutMs = 300_000
const aNumber = expect.any(Number)

async function aged(...args: readonly string[]) {
  const all = ['aged', '--sizes', 'tiny', '--idle', '500ms', '--json', ...args]
  const { code, stdout, stderr } = await naru(all, { script, timeoutMs })
  expect(code, stderr).toBe(0)
  const rows: { cluster: string; operation: string }[] = JSON.parse(stdout).items
  const rowOf = (name: string, cluster = 'naru') =>
    rows.find((row) => row.operation === name && row.cluster === cluster)
  return { rows, rowOf, stderr }
}

it(
  'measures each operation, and verifies the state after the kills',
  async () => {
    const steps =
      'acls,offsets,transactional-ids,consumers,group,classic-group,listings,topics,kills'
    const { rows, rowOf, stderr } = await aged(
      '--steps',
      steps,
      '--set',
      'group.initial.rebalance.delay.ms=0',
    )
    for (const row of rows)
      expect(row).toMatchObject({
        waitMs: aNumber,
        cpuS: aNumber,
        residentMib: aNumber,
        rejection: null,
      })
    for (const name of ['reconnect', 'group-deployment', 'classic-start', 'delete-committed-topic'])
      expect(rowOf(name), name).toBeDefined()
    expect(rowOf('acls')).toMatchObject({ note: '50 ACLs' })
    expect(rowOf('kill-controller')).toMatchObject({
      writeStallMs: aNumber,
      commitStallMs: aNumber,
    })
    expect(rowOf('restart')).toMatchObject({ restartCpuS: aNumber })
    expect(stderr).toContain('verified 50 groups and 500 transactional ids')
  },
  timeoutMs,
)

it(
  'deletes its topics and groups from the cluster at --against, and kills only its own broker',
  async () => {
    await using broker = await BrokerProcess.start()
    await using client = await connect(broker.bootstrap)
    await client.admin.createTopic('aged-orders')
    const { rowOf, stderr } = await aged(
      '--against',
      broker.bootstrap,
      '--steps',
      'acls,offsets,kills',
    )
    expect(stderr).toContain(`filling ${broker.bootstrap}`)
    expect(rowOf('acls', broker.bootstrap)).toMatchObject({
      note: 'skipped: the cluster has no authorizer',
    })
    expect(rowOf('offsets', broker.bootstrap)).toMatchObject({ note: '50 groups', cpuS: aNumber })
    expect(rowOf('restart', broker.bootstrap)).toBeUndefined()
    expect(rowOf('restart')).toBeDefined()
    const topics = (await client.admin.listTopics()).map(({ name }) => name)
    expect(topics.filter((name) => !name.startsWith('__'))).toEqual(['aged-orders'])
    expect(await client.admin.groups.list()).toEqual([])
  },
  timeoutMs,
)
