import { expect, it } from 'vitest'
import { complete } from './shell.ts'
import { scriptStatements, splitStatements } from './statements.ts'

const textsOf = (script: string) => scriptStatements(script).map(({ text }) => text)

it('splits only at semicolons outside of quotes and comments', () => {
  const script = `-- a;\nSELECT ';''', ";", \`;\` /* ; */ -- ;\n; ; SHOW TOPICS`
  expect(textsOf(script)).toEqual([`SELECT ';''', ";", \`;\` /* ; */ -- ;\n`, 'SHOW TOPICS'])
})

it('a trailing comment is not a statement', () => {
  expect(splitStatements('SELECT 1; -- done\n/* x */').unterminated).toBeUndefined()
})

it.each(['SELECT 1', "SELECT 'a;", 'SELECT 1; /* ;'])('%s needs more input', (script) => {
  expect(splitStatements(script).unterminated).toBeDefined()
})

it('completes keywords and names in the case that was typed', () => {
  expect(complete('SELECT * FROM ord', ['ORDERS'])).toEqual([['order', 'orders'], 'ord'])
  expect(complete('SEL', [])).toEqual([['SELECT'], 'SEL'])
})
