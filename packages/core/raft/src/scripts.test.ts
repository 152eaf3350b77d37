// Data-driven tests: each script alternates a command, `----` and the expected output.
// NARU_REWRITE=1 regenerates the output; review the diff.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { ScriptCluster } from './testing/script-cluster.ts'

const directory = new URL('../testdata/', import.meta.url)
const isRewriting = process.env['NARU_REWRITE'] === '1'

/** Runs a script and returns its text with the actual output. */
function replay(text: string): string {
  const cluster = new ScriptCluster()
  let isOutput = false
  const lines: string[] = []
  for (const line of text.split('\n')) {
    if (line === '') isOutput = false
    if (isOutput) continue
    lines.push(line)
    if (line === '----') {
      isOutput = true
      lines.push(cluster.command(lines.at(-2) as string))
    }
  }
  return lines.join('\n')
}

it.each(readdirSync(directory))('%s', (name) => {
  const file = new URL(name, directory)
  const text = readFileSync(file, 'utf8')
  const actual = replay(text)
  if (isRewriting) writeFileSync(file, actual)
  expect(actual).toBe(isRewriting ? actual : text)
})
