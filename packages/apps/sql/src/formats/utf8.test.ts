import { describe, expect, it } from 'vitest'
import type { FormatName } from '../catalog/source.ts'
import { evaluate } from '../testing/evaluate.ts'
import { memoryRegistry } from '../testing/memory-registry.ts'
import { STRING } from '../types/sql-type.ts'
import { rowSerde } from './row-serde.ts'

const names = [
  'KAFKA',
  'DELIMITED',
  'JSON',
  'JSON_SR',
  'AVRO',
  'PROTOBUF',
  'PROTOBUF_NOSR',
] as const

describe.each([true, false])('with isKey %s', (isKey) => {
  const context = { topic: 't', isKey }
  const serdeOf = (name: FormatName) =>
    rowSerde(
      { columns: [{ name: 'S', type: STRING }], format: { name }, isKey },
      't',
      memoryRegistry(),
    )

  it.each(names)('%s rejects text that is not UTF-8', { timeout: 60_000 }, async (name) => {
    const serde = serdeOf(name)
    const data = await serde.serialize(['\ufeffXY\ufffd😀'], context)
    expect(await serde.deserialize(data, context)).toEqual(['\ufeffXY\ufffd😀'])
    // 강 in CP949.
    data.set([0xb0, 0xad], data.lastIndexOf('XY'))
    await expect(async () => serde.deserialize(data, context)).rejects.toThrow(/utf-?8/i)
  })

  it.each(names)('%s keeps or rejects a lone surrogate', { timeout: 60_000 }, async (name) => {
    const serde = serdeOf(name)
    const copy = async () => serde.deserialize(await serde.serialize(['a\ud83d'], context), context)
    expect(await copy().then(String, () => 'a\ud83d')).toBe('a\ud83d')
  })
})

it.each([
  ["FROM_BYTES(TO_BYTES('b0ad', 'hex'), 'utf8')", 'not valid'],
  ["ENCODE('é', 'utf8', 'ascii')", 'not valid ascii'],
  ["TO_BYTES('é', 'ascii')", 'not valid ascii'],
  ["TO_BYTES(CHR(55357), 'utf8')", 'lone surrogate'],
  ['URL_ENCODE_PARAM(CHR(55357))', 'lone surrogate'],
  ["MASK_LEFT('😀a', 1)", '"-a"'],
  ["MASK_KEEP_LEFT('😀a', 1)", '"-x"'],
])('%s has no replacement character', (expression, expected) => {
  expect(evaluate(expression)).toContain(expected)
})
