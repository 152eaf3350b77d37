import { expect, it } from 'vitest'
import { parseMoney } from './money.ts'

it('parses the money of the C locale, and rejects that of a currency without cents', () => {
  expect(['$0.00', '-$1,234.56'].map(parseMoney)).toEqual(['0.00', '-1234.56'])
  for (const text of ['￥1,234', '$1.234', '$12']) {
    expect(() => parseMoney(text)).toThrow('two decimal places')
  }
})
