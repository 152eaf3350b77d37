import { globSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { forbiddenEvents, logEvents } from './log-events.ts'

const cwd = new URL('../../../../server/', import.meta.url)
const sources = globSync('*/src/**/*.ts', { cwd })
  .filter((path) => !/\.(test|contract)\.ts$|\/testing\//.test(path))
  .map((path) => readFileSync(new URL(path, cwd), 'utf8'))

// Renaming an event would otherwise silently disable the check that depends on it.
it.each([...Object.values(logEvents), ...forbiddenEvents])('the broker logs %s', (event) => {
  expect(sources.some((text) => text.includes(`('${event}',`))).toBe(true)
})

it('the broker logs Raft events by their type', () => {
  expect(sources.some((text) => /\(`metadata-\$\{type\}`,/.test(text))).toBe(true)
})
