// One round of kills, or five minutes of them. `npm run faults:exactly-once` runs for longer.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFailed } from 'vitest'
import { hasJavaTools } from '../../support/java-tools.ts'
import { isExtended } from '../../support/run-length.ts'
import { runExactlyOnce } from './exactly-once-run.ts'
import { checkCopy, checkCounts } from './output-checker.ts'

const durationMs = isExtended ? 300_000 : 0

it.skipIf(!hasJavaTools())(
  "Kafka's copier and Kafka Streams stay exact while they and brokers are killed",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'naru-faults-'))
    const lines: string[] = []
    onTestFailed(() => console.error([`broker logs: ${directory}`, ...lines].join('\n')))
    const log = (line: string) => lines.push(line)
    const { kills, inputs, findings } = await runExactlyOnce({ directory, durationMs, log })
    expect(findings).toEqual([])
    expect(Math.min(...Object.values(kills))).toBeGreaterThan(0)
    expect(inputs).toBeGreaterThan(40)
    rmSync(directory, { recursive: true })
  },
  durationMs + 600_000,
)

it.each([
  ['a duplicate copy', checkCopy, ['0', '0'], 'expected 3, got 0'],
  ['a skipped copy', checkCopy, ['0', '6'], 'expected 3, got 6'],
  ['a lost tail', checkCopy, ['0'], 'expected 20 records, got 1'],
  ['a number counted twice', checkCounts, ['0 1', '0 2'], '0 is a duplicate'],
  ['an aborted input', checkCounts, ['aborted 1'], 'never committed'],
  ['state that survived an abort', checkCounts, ['0 1', '10 3'], 'expected count 2 at 10'],
  ['a missing count', checkCounts, ['0 1'], 'expected 20 records, got 1'],
])('the checker detects %s', (_, check, values, finding) => {
  const output = values.map((value) => ({ partition: 0, value }))
  expect(check(output, 20)).toContain(finding)
})
