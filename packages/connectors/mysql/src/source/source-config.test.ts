import { parseConfig } from '@naru/connect-api/internal'
import { expect, it } from 'vitest'
import { replicaId, sourceKeys } from './source-config.ts'

function idOf(connectorName: string, raw: Record<string, string> = {}) {
  const required = { 'database.hostname': 'db', 'database.user': 'u', 'topic.prefix': 'p' }
  const { config, problems } = parseConfig(sourceKeys, { ...required, ...raw })
  expect(problems).toEqual([])
  return replicaId({ config, connectorName })
}

it('gives each connector a replica id of its own, unless database.server.id is set', () => {
  const ids = [idOf('a'), idOf('b'), idOf('a', { 'topic.prefix': 'q' })]
  expect(new Set(ids).size).toBe(3)
  expect(ids.filter((id) => id >= 2 ** 31 && id < 2 ** 32)).toEqual(ids)
  expect(idOf('a')).toBe(ids[0])
  expect(idOf('a', { 'database.server.id': '7' })).toBe(7)
})
