import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { SinkDriver } from '@naru/connect-api/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import { fileSink } from './sink.ts'

vi.mock(import('node:fs/promises'), async (importOriginal) => {
  const original = await importOriginal()
  const fold = (path: string) => join(dirname(path), basename(path).toLowerCase())
  const open: typeof original.open = (path, flags) => original.open(fold(String(path)), flags)
  return { ...original, open }
})

it('refuses a name that the file system takes for another file', async () => {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'naru-file-'))
  onTestFinished(() => directory.remove())
  const existing = join(directory.path, 'orders.txt')
  writeFileSync(existing, 'parti')
  const sink = new SinkDriver(fileSink, { file: join(directory.path, 'ORDERS.txt') })
  onTestFinished(() => sink.stop())
  await expect(sink.put([{ value: { schema: null, value: 'a' } }])).rejects.toThrow(
    'the file system takes it for orders.txt',
  )
  expect(readFileSync(existing, 'utf8')).toBe('parti')
})
