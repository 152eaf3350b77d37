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

// An OOM kill restarts the container, which fails the scenario. The larger flood can occupy a small
// node so much that none of its writes is acknowledged.
for (const clients of [10, 100]) {
  scenario(
    `brokers stay within 512 MiB under ${clients} flooding clients of each kind`,
    async () => {
      const limit = ['exec', 'naru-0', '--', 'node', '-p', 'process.constrainedMemory()']
      expect(Number(await namespace.kubectl(limit))).toBe(512 << 20)
      const program = readFileSync(join(root, 'test/support/overload.ts'), 'utf8')
      const command = ['node', '--input-type=module-typescript', '-', client.bootstrap]
      const exec = ['exec', '-i', 'client', '--', ...command, `--clients=${clients}`]
      const report: Report = JSON.parse(await namespace.kubectl(exec, program))
      expect(report.lost).toBe(0)
      const acknowledged = report.acknowledgedBatches + report.acknowledgedRecords
      if (clients === 10) expect(acknowledged).toBeGreaterThan(0)
      return JSON.stringify(report)
    },
  )
}
