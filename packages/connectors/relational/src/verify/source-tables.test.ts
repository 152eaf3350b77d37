import { expect, it } from 'vitest'
import type { CaptureContext } from '../capture/capture-config.ts'
import { CapturedTables, type TableReader } from './source-tables.ts'

it('waits only for the reloads of tables that are still captured, and not set aside', async () => {
  const context = { config: { 'topic.prefix': 'p' }, signal: new AbortController().signal }
  const reader = {
    session: { listTables: async () => [{ name: 's.t', capturedAs: 's.t' }] },
    watermark: async () => async () => true,
  } as unknown as TableReader<string>
  const hasPassed = await new CapturedTables(context as CaptureContext, reader).watermark()
  const reloading = (table: string) => [
    { partition: { server: 'p' }, offset: { lsn: 1 } },
    { partition: { server: 'p', table }, offset: { due: '{}' } },
  ]
  expect(await hasPassed(reloading('s.t'))).toBe(false)
  expect(await hasPassed(reloading('s.t'), ['s.t'])).toBe(true)
  expect(await hasPassed(reloading('s.excluded'))).toBe(true)
})
