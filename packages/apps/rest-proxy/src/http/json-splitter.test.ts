import { expect, it } from 'vitest'
import { JsonSplitter, parseDocument } from './json-splitter.ts'

function split(text: string | Buffer, chunkBytes = Infinity, maxBytes = 2 << 20): string[] {
  const bytes = Buffer.from(text)
  const splitter = new JsonSplitter(maxBytes)
  const documents = []
  for (let start = 0; start < bytes.length; start += chunkBytes)
    documents.push(...splitter.push(bytes.subarray(start, start + chunkBytes)))
  splitter.end()
  return documents.map((document) => JSON.stringify(parseDocument(document)))
}

it('finds the same documents for every chunk size', () => {
  const documents = [{ a: '}"{\\' }, {}, { b: [{ c: '😀]' }] }].map((value) =>
    JSON.stringify(value),
  )
  for (const separator of ['', ' \r\n'])
    for (let size = 1; size < 50; size++)
      expect(split(documents.join(separator), size)).toEqual(documents)
})

it('preserves the spelling of numbers', () => {
  const text = '{"a":[9223372036854775807,1.0,-0,1e999,0.10000000000000000001,7]}'
  expect(split(text)).toEqual([text])
})

it.each([
  ['expected an object', '[]'],
  ['ends within', '{"a":'],
  ['Invalid JSON', '{a}'],
  ['UTF-8', Buffer.from('{"\xff":1}', 'latin1')],
  ['200 levels', `{"a":${'['.repeat(200)}`],
  ['500000 values', `{"a":[${'0,'.repeat(500_000)}0]}`],
])('rejects input with "%s"', (message, text) => {
  expect(() => split(text)).toThrow(message)
})

it('limits each document before it ends, and not the stream', () => {
  expect(split('{}'.repeat(10), 3, 4)).toHaveLength(10)
  expect(() => split('{"abcdef', 3, 4)).toThrow('at most 4 bytes')
})
