import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { runSuite, schemaSuite } from './index.ts'

async function runOn(files: Record<string, string>) {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'naru-conformance-'))
  onTestFinished(() => directory.remove())
  for (const [name, text] of Object.entries(files)) {
    const path = join(directory.path, 'schema', name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }
  const lines: string[] = []
  const exitCode = await runSuite(schemaSuite, directory.path, (line) => lines.push(line))
  return [exitCode, lines.at(-1)]
}

it('reports no result without cases', async () => {
  expect(await runOn({})).toEqual([2, expect.stringContaining('No cases found')])
})

it('counts wrong verdicts and exceptions as failures', async () => {
  const cases = [{ maximum: 9 }, { maximum: 1 }, { maximum: 'x' }].map((update) => ({
    original_schema: { maximum: 5 },
    update_schema: update,
    changes: [],
    compatible: true,
  }))
  const files = {
    'json-schema/a.json': JSON.stringify(cases),
    'avro/a.txt': '# note\n<<INPUT\n[ "long" ]\nINPUT\n<<canonical ["long"]\n',
  }
  expect(await runOn(files)).toEqual([1, '2 passed, 2 failed'])
})
