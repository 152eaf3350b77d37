// Brokers with a memory limit of 512 MiB, under more load than they can take.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import type { Report } from '../support/overload.ts'
import { root } from '../support/sources.ts'
import { useRelease } from './release.ts'

const { release, scenario } = useRelease('memory', (release) =>
  release.install({ values: ['broker.resources.limits.memory=512Mi', 'broker.storage.size=32Gi'] }),
)
const { client, namespace } = release

// An OOM kill restarts the container, which fails the scenario.
scenario('overloaded brokers stay within 512 MiB, and lose no acknowledged record', async () => {
  const limit = ['exec', 'naru-0', '--', 'node', '-p', 'process.constrainedMemory()']
  expect(Number(await namespace.kubectl(limit))).toBe(512 << 20)
  const program = readFileSync(join(root, 'test/support/overload.ts'), 'utf8')
  const command = ['node', '--input-type=module-typescript', '-', client.bootstrap]
  const output = await namespace.kubectl(['exec', '-i', 'client', '--', ...command], program)
  const report: Report = JSON.parse(output)
  expect(report.lost).toBe(0)
  expect(report.acknowledgedBatches + report.acknowledgedRecords).toBeGreaterThan(0)
  return JSON.stringify(report)
})
