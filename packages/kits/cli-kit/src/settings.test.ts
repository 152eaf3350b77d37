import { execFile, execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { readProperties } from './settings.ts'

it('returns the content of a pipe at every read', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-settings-'))
  const path = join(directory.path, 'pipe')
  execFileSync('mkfifo', [path])
  // Like a drained stdin, the pipe is empty for every later reader.
  const writer = execFile('sh', ['-c', 'echo a=1 > "$0"; while sleep 1; do : > "$0"; done', path])
  try {
    const reads = [readProperties(path), readProperties(path)]
    expect(reads).toMatchObject([[{ value: '1' }], [{ value: '1' }]])
  } finally {
    writer.kill()
  }
})

it('reads a file again after it has changed', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-settings-'))
  const path = join(directory.path, 'file')
  for (const value of ['1', '2']) {
    writeFileSync(path, `a=${value}`)
    expect(readProperties(path)).toMatchObject([{ value }])
  }
})
