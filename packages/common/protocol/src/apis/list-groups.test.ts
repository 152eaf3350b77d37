import { ByteReader, ByteWriter } from '@naru/base'
import { expect, it, vi } from 'vitest'
import { lazyListGroupsApi, listGroupsApi } from './list-groups.ts'

function encode(version: number, count: number): Buffer {
  const groups = Array.from({ length: count }, (_, index) => {
    return { groupId: `g${index}`, protocolType: 'p', groupState: 'Empty', groupType: 'classic' }
  })
  const writer = new ByteWriter(64)
  listGroupsApi.encodeResponse(writer, version, { throttleTimeMs: 7, errorCode: 14, groups })
  return writer.finish()
}

it('a lazy response has the same content in every version', () => {
  for (let version = listGroupsApi.minVersion; listGroupsApi.has(version); version++) {
    const bytes = encode(version, 200)
    const { elements, ...head } = lazyListGroupsApi.decodeResponse(new ByteReader(bytes), version)
    const expected = listGroupsApi.decodeResponse(new ByteReader(bytes), version)
    expect({ ...head, groups: [...elements] }).toEqual(expected)
  }
})

it.each([10, 1_000])('a lazy response of %i groups decodes one at a time', (count) => {
  const bytes = encode(5, count)
  using utf8 = vi.spyOn(ByteReader.prototype, 'utf8')
  const [first] = lazyListGroupsApi.decodeResponse(new ByteReader(bytes), 5).elements
  expect(first?.groupId).toBe('g0')
  expect(utf8).toHaveBeenCalledTimes(4)
})
