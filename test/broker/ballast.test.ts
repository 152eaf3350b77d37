import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nodeFileSystem, systemRandom } from '@naru/platform'
import { expect, it } from 'vitest'
import { Ballast } from '../../packages/server/log/src/resources/ballast.ts'

it.each(['linkSync', 'symlinkSync'] as const)('leaves the target of %s unchanged', async (link) => {
  using directory = fs.mkdtempDisposableSync(join(tmpdir(), 'naru-ballast-'))
  const target = join(directory.path, 'target')
  fs.writeFileSync(target, 'user data')
  fs[link](target, join(directory.path, 'naru-ballast'))
  const ballast = new Ballast(nodeFileSystem, directory.path)
  await ballast.growTo(100, systemRandom)
  expect(await ballast.shrink()).toBe(false)
  expect(fs.readFileSync(target, 'utf8')).toBe('user data')
})
