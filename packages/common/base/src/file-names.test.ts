import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { escapeFileName, unescapeFileName } from './file-names.ts'

const letters = ['a', 'A', '\u00e9', 'e\u0301', '\ud800', '\ud801', 'nul', 'x'.repeat(254)]
const names = fc.string({ unit: fc.constantFrom(...letters, ...'./\\_~: \0'), maxLength: 3 })

it('keeps portable names, and appends a fixed hash to others', () => {
  expect(escapeFileName('word-count_v1.2')).toBe('word-count_v1.2')
  expect(escapeFileName('ORDERS-0')).toBe('ORDERS-0~9959a333be9fa3259809543ec1cc3953')
})

it('gives different names different files where case and Unicode forms are folded', async () => {
  await fc.assert(
    fc.property(fc.array(names, { minLength: 100 }), (chosen) => {
      const all = [...new Set([...chosen, ...chosen.map(escapeFileName)])]
      const files = all.map((name) => escapeFileName(name).normalize().toLowerCase())
      expect(new Set(files).size).toBe(all.length)
    }),
  )
})

it('returns one path component that every file system accepts', async () => {
  await fc.assert(
    fc.property(names, (name) => {
      expect(escapeFileName(name)).toMatch(/^(?!nul(\.|$))[\w.~-]{0,254}[\w-]$/)
    }),
    { examples: [[''], ['.'], ['..'], ['../a'], ['nul'], ['nul.a']] },
  )
})

it('recovers a name whose characters were kept, and never a wrong one', async () => {
  for (const name of ['orders', 'query.CTAS_TOTALS_1'])
    expect(unescapeFileName(escapeFileName(name))).toBe(name)
  await fc.assert(
    fc.property(names, (name) => {
      expect(unescapeFileName(escapeFileName(name)) ?? name).toBe(name)
    }),
  )
})
