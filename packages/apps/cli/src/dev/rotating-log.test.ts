import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { RotatingLog } from './rotating-log.ts'

it('keeps the two newest files across restarts', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-log-'))
  const path = join(directory.path, 'broker.log')
  for (const text of 'abcde') new RotatingLog(path, 2).write(text)
  expect(readdirSync(directory.path)).toHaveLength(2)
  expect([readFileSync(`${path}.1`, 'utf8'), readFileSync(path, 'utf8')]).toEqual(['cd', 'e'])
})
