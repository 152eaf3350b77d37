import {
  linkSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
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

it.each([linkSync, symlinkSync])('does not write through a link: %#', (link) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-log-'))
  const path = join(directory.path, 'broker.log')
  const target = join(directory.path, 'target')
  writeFileSync(target, 'user data')
  link(target, path)
  new RotatingLog(path, 1_000).write('a')
  expect([readFileSync(target, 'utf8'), readFileSync(path, 'utf8')]).toEqual(['user data', 'a'])
})
