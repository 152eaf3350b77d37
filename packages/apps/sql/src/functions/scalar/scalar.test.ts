import { describe, expect, it } from 'vitest'
import { evaluate } from '../../testing/evaluate.ts'

const table = (text: string) =>
  text
    .trim()
    .split('\n')
    .map((line) => line.trim().split(' → ') as [string, string])

describe('scalar functions', () => {
  it.each(
    table(String.raw`
      ABS(-9007199254740993) → 9007199254740993
      CEIL(-1.25) → -1.00
      ROUND(-2.5e0) → -3
      ROUND(1.005e0, 2) → 1.01
      ROUND(1250.0, -2) → 1300.0
      TRUNC(-7.89, 1) → -7.80
      LOG(2, 8) → 3.0
      ROUND(GEO_DISTANCE(0, 0, 0, 180, 'miles')) → 12438
      GEO_DISTANCE(0, NULL, 0, 180) → null
      GREATEST(1.5, NULL, 10.25) → 10.25
      LEAST('b', 'a', NULL) → "a"
      COALESCE(NULL, NULLIF(1, 1), 3) → 3
      ELT(FIELD('b', 'a', 'b'), 'x', 'y') → "y"
      INITCAP('éCOLE  de ski') → "École  De Ski"
      CONCAT_WS('-', 'a', NULL, '') → "a-"
      SUBSTRING('stream', -4, 2) → "re"
      SUBSTRING('stream', 2, 0) → ""
      FROM_BYTES(LPAD(TO_BYTES('ff', 'hex'), 3, TO_BYTES('00', 'hex')), 'hex') → "0000FF"
      SPLIT('a,,b', ',') → ["a","","b"]
      SPLIT_TO_MAP('a=1&b&a=2', '&', '=') → {"a":"2"}
      REPLACE('a.b', '.', '$&') → "a$&b"
      REPLACE('😀', '', '-') → "-😀-"
      SPLIT('a😀', '')[2] → "😀"
      INSTR('banana', 'an', 1, 2) → 4
      INSTR('banana', 'an', -1, 2) → 2
      INSTR('banana', 'an', -1, 3) → 0
      MASK('Ab-1') → "Xx-n"
      MASK_KEEP_RIGHT('Ab-12', 1, NULL, '*', '#', NULL) → "A*-#2"
      MASK_LEFT('abc', 9) → "xxx"
      UUID(TO_BYTES('000102030405060708090a0b0c0d0e0f', 'hex')) → "00010203-0405-0607-0809-0a0b0c0d0e0f"
      ENCODE('0x1a4', 'hex', 'base64') → "AaQ="
      INT_FROM_BYTES(TO_BYTES('01000000', 'hex'), 'little_endian') → 1
      REGEXP_REPLACE('ab cd', '(\w)(\w)', '$2$1') → "ba dc"
      REGEXP_EXTRACT_ALL('#1 2 #3', '(?<=#)\d', 0) → ["1","3"]
      REGEXP_SPLIT_TO_ARRAY('a1b2', '\d') → ["a","b",""]
      REGEXP_SPLIT_TO_ARRAY('ab', '') → ["a","b"]
      REGEXP_EXTRACT(LPAD('', 5000, 'a'), '(a+)+b') → null
      URL_EXTRACT_PORT('https://u:p@[::1]:443/x') → 443
      URL_EXTRACT_PATH('http://host/a%20b?c') → "/a b"
      URL_EXTRACT_PARAMETER('/?q=a%26b&q=c', 'q') → "a&b"
      URL_DECODE_PARAM(URL_ENCODE_PARAM('a +&é')) → "a +&é"
      EXTRACTJSONFIELD('{"a.b":[{"n":12345678901234567890.10}]}', '$["a.b"][0].n') → "12345678901234567890.10"
      EXTRACTJSONFIELD('{}', '$.constructor') → null
      JSON_CONCAT('{"a":1}', '{"a":2.0,"b":3}') → "{\"a\":2.0,\"b\":3}"
      JSON_ARRAY_CONTAINS('[1, "2"]', 2) → false
      TO_JSON_STRING(STRUCT(d := FROM_DAYS(1), n := 1.50)) → "{\"D\":\"1970-01-02\",\"N\":1.50}"
      ARRAY_SORT(ARRAY[1, NULL, 10, 2], 'desc') → [10,2,1,null]
      ARRAY_INTERSECT(ARRAY[ARRAY[1], ARRAY[2], ARRAY[1]], ARRAY[ARRAY[1]]) → [[1]]
      SLICE(ARRAY[1, 2, 3], -2, NULL) → [2,3]
      GENERATE_SERIES(7, 0, -3) → [7,4,1]
      ENTRIES(MAP_UNION(MAP('b' := 1), AS_MAP(ARRAY['a', 'b'], ARRAY[2])), TRUE) → [{"K":"a","V":2},{"K":"b","V":null}]
      REDUCE(FILTER(TRANSFORM(ARRAY[1, 2, 3], x => x * x), x => x > 1), 0, (s, x) => s + x) → 13
      CONVERT_TZ('2021-07-01T12:00', 'Europe/Oslo', '-01:00') → "2021-07-01T09:00:00.000"
      FORMAT_TIMESTAMP(PARSE_TIMESTAMP('2021-01-01 00', 'yyyy-MM-dd HH', '+02'), 'dd MMM HH:mm') → "31 Dec 22:00"
      DATESUB(HOURS, 1, FROM_DAYS(UNIX_DATE())) → "1970-01-01"
      TIMESUB(SECONDS, 1, PARSE_TIME('00:00', 'HH:mm')) → "23:59:59"`),
  )('%s is %s', (expression, expected) => {
    expect(evaluate(expression)).toBe(expected)
  })

  it.each(
    table(`
      LPAD('', 2000000000, 'x') → must have a length
      REPLACE(LPAD('', 100000, 'a'), 'a', LPAD('', 100000, 'b')) → must have a length
      REGEXP_REPLACE(LPAD('', 10000, 'a'), '.+', LPAD('', 10000, '$0')) → must have a length
      GENERATE_SERIES(1, 9000000000000) → elements
      SPLIT(LPAD('', 200000, 'a'), '') → elements
      INSTR(LPAD('', 4000000, 'a'), LPAD('b', 100000, 'a'), -1) → Cannot search
      REDUCE(GENERATE_SERIES(1, 40), 'a', (s, x) => s + s) → must have a length
      GENERATE_SERIES(1, 5, -1) → step
      TO_BYTES('abc', 'hex') → not valid hex
      FORMAT_TIMESTAMP('2021-01-01', 'HH', 'Mars/Olympus') → time zone
      TRANSFORM(MAP('a' := 1, 'b' := 1), (k, v) => v, (k, v) => k) → same key`),
  )('%s fails with "%s"', (expression, message) => {
    expect(evaluate(expression)).toMatch(new RegExp(`Error: .*${message}`))
  })
})
