import { readFile } from 'node:fs/promises'
import { expect, it } from 'vitest'
import { guardStatements } from './replica-identity.ts'

it('the script for administrators has the statements that a source runs', async () => {
  const path = '../../../../../docs/reference/connectors/postgres-guard.sql'
  const script = await readFile(new URL(path, import.meta.url), 'utf8')
  const wordsOf = (sql: string) => sql.replace(/^--.*/gm, '').match(/\S+/g)
  expect(wordsOf(script)).toEqual(wordsOf(guardStatements('dbz_publication')))
})
