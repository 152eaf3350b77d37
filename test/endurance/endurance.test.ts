// Too short to show levels. `npm run endurance` is the full run.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFailed } from 'vitest'
import { runEndurance } from './endurance.ts'

it('every workload of a secured cluster keeps its guarantee while a broker is killed', {
  tags: 'procfs',
  timeout: 900_000,
}, async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-endurance-'))
  const lines: string[] = []
  onTestFailed(() => console.log(lines.join('\n')))
  const { violations, samples } = await runEndurance({
    directory: directory.path,
    hosts: Array(4).fill({ address: '127.0.0.1', wrapper: [] }),
    durationMs: 45_000,
    faultIntervalMs: 15_000,
    log: (line) => lines.push(line),
  })
  expect(violations).toEqual([])
  expect(lines).toContain('Stopping broker-2 with SIGKILL')
  expect(samples[0]?.descriptors).toBeGreaterThan(0)
  expect(samples[0]?.p50Ratio).toBeLessThan(Number.POSITIVE_INFINITY)
})
