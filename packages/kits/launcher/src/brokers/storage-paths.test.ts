import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { writeFiles } from './broker-specs.ts'
import { configPath, findBrokers } from './existing-brokers.ts'
import { checkDirectoryFormat, checkStoragePaths } from './storage-paths.ts'

/** `~` stands for the cluster's directory. */
function check(...config: string[]): string[] {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-paths-'))
  const lines = config.map((line) => line.replace('~', directory.path))
  const nodes = [{ nodeId: 1, file: configPath(directory.path, 1), lines, settings: [] }]
  writeFiles(nodes)
  checkDirectoryFormat(directory.path, findBrokers(directory.path))
  return checkStoragePaths(directory.path, nodes)
}

it('returns the directories that a copy would share', () => {
  expect(check('naru.base.dir=.', 'log.dirs=data')).toEqual([])
  expect(check('naru.base.dir=.', 'log.dirs=data,/a/broker-1/data')).toEqual(['/a/broker-1/data'])
  expect(check('log.dir=/a,b', 'metadata.log.dir=/m')).toEqual(['/m', '/a,b'])
})

it.each(['log.dirs', 'log.dir', 'metadata.log.dir'])('rejects an absolute %s inside', (key) => {
  expect(() => check('naru.base.dir=.', `${key}=~/disk`)).toThrow(
    expect.objectContaining({ hint: 'Replace it with "../disk", under naru.base.dir=.' }),
  )
})

it.each(['~', '/moved'])('rejects a generated path below %s without a base directory', (root) => {
  expect(() => check(`log.dirs=${root}/broker-1/data`)).toThrow('but no naru.base.dir')
})
