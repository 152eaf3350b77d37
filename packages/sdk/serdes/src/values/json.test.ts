import { expect, it, vi } from 'vitest'
import { Decimal } from './decimal.ts'
import { parseJson } from './json.ts'

it.each([
  '352.84999999999997',
  '-0.30000000000000004',
  '1.2345678901234568e-300',
  '1700000000000000',
])('the double %s is parsed without a reviver', (number) => {
  using parse = vi.spyOn(JSON, 'parse')
  const text = `[${number},${number}]`
  expect(parseJson(text)).toEqual([Number(number), Number(number)])
  expect(parse.mock.calls).toEqual([[text]])
})

it.each([
  ['9007199254740992', 9007199254740992n],
  ['-9007199254740993', -9007199254740993n],
  ['0.30000000000000005', new Decimal('0.30000000000000005')],
  ['0.30000000000000004e-400', new Decimal('0.30000000000000004e-400')],
  ['1e400', new Decimal('1e400')],
])('%s stays exact, also after a double', (number, exact) => {
  expect(parseJson(number)).toEqual(exact)
  expect(parseJson(`[0.30000000000000004,${number}]`)).toEqual([0.30000000000000004, exact])
})
