import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { readSourceFile } from './read-files.ts'

const directory = mkdtempDisposableSync(join(tmpdir(), 'naru-files-'))
afterAll(() => directory.remove())
const pathOf = (name: string) => join(directory.path, 'project', name)
mkdirSync(pathOf('..data'), { recursive: true })
for (const name of ['cluster.yaml', '.env', '..data/a.avsc', '../b.avsc', '../key.json'])
  writeFileSync(pathOf(name), 'content')
const links = { 'a.avsc': '..data/a.avsc', 'key.json': '../key.json', 'env.avsc': '.env', up: '..' }
for (const [name, target] of Object.entries(links)) symlinkSync(target, pathOf(name))
const { read } = await readSourceFile(pathOf('cluster.yaml'))

it.each(['a.avsc', '../b.avsc'])('reads the schema %s', (name) => {
  expect(read(name)).toBe('content')
})

it.each([
  ['key.json', 'a symbolic link must stay'],
  ['up/key.json', 'a symbolic link must stay'],
  ['env.avsc', 'must end in one of'],
  ['.env', 'must end in one of'],
])('does not read %s, which may be a secret', (name, message) => {
  expect(() => read(name)).toThrow(message)
})
