import { expect, it } from 'vitest'
import { jsonExpression } from './json-expression.ts'

const expressionOf = (text: string) => jsonExpression(text, (value) => `<${value}>`)

it.each(['{"a": [1, 12.50, "1e300", 18446744073709551615]}', '[1e300]) OR (1'])(
  'passes %s as one parameter',
  (text) => expect(expressionOf(text)).toBe(`<${text}>`),
)

it('writes long doubles as SQL literals, and everything else as parameters', () => {
  expect(expressionOf('{"a\\":":[0.30000000000000004,"?",null],"b":-6.8e-69}')).toBe(
    'CAST(JSON_OBJECT(JSON_UNQUOTE(CAST(<"a\\":"> AS JSON)),' +
      'JSON_ARRAY(0.30000000000000004e0,CAST(<"?"> AS JSON),CAST(<null> AS JSON)),' +
      'JSON_UNQUOTE(CAST(<"b"> AS JSON)),-6.8e-69) AS JSON)',
  )
})

it.each(['18446744073709551616', '-9223372036854775809', '-54072843731265900000000000'])(
  'writes %s, which exceeds 64 bits, as a double',
  (text) => expect(expressionOf(text)).toBe(`CAST(${text}e0 AS JSON)`),
)
