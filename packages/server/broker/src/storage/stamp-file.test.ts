import {
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nodeFileSystem } from '@naru/platform'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { readStamp, writeStamp } from './stamp-file.ts'

let root: string
let data: string
let backup: string

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'naru-stamp-'))
  data = join(root, 'data')
  backup = join(root, 'backup')
  mkdirSync(data)
  const createdMs = statSync(data).ctimeMs
  // As in a broker, the directory is older than the resolution of its timestamps.
  do await writeStamp(nodeFileSystem, data, 4n)
  while (statSync(data).ctimeMs === createdMs)
  await writeStamp(nodeFileSystem, data, 5n)
})

afterEach(() => rmSync(root, { recursive: true }))

it('a moved directory is not a copy', async () => {
  renameSync(data, backup)
  expect(await readStamp(nodeFileSystem, backup)).toEqual({ stamp: 5n, isCopy: false })
})

it('a copied directory is a copy', async () => {
  cpSync(data, backup, { recursive: true, preserveTimestamps: true })
  expect(await readStamp(nodeFileSystem, backup)).toEqual({ stamp: 5n, isCopy: true })
})

it('a file that was overwritten in place with its backup is a copy', async () => {
  cpSync(data, backup, { recursive: true })
  await writeStamp(nodeFileSystem, data, 6n)
  copyFileSync(join(backup, 'naru-generation'), join(data, 'naru-generation'))
  expect(await readStamp(nodeFileSystem, data)).toEqual({ stamp: 5n, isCopy: true })
})

it('a flipped bit never yields another stamp', async () => {
  const path = join(data, 'naru-generation')
  const intact = readFileSync(path)
  for (let bit = 0; bit < intact.length * 8; bit++) {
    writeFileSync(
      path,
      intact.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)),
    )
    expect(await readStamp(nodeFileSystem, data)).toEqual({ stamp: 0n, isCopy: true })
  }
})

it('a stamp without a checksum has the one line that the baseline reads', async () => {
  await writeStamp(nodeFileSystem, data, 6n, { hasChecksum: false })
  expect(readFileSync(join(data, 'naru-generation'), 'utf8')).toMatch(/^6 \S+\n$/)
  expect(await readStamp(nodeFileSystem, data)).toEqual({ stamp: 6n, isCopy: false })
})

it('a directory without the file has no stamp', async () => {
  expect(await readStamp(nodeFileSystem, root)).toEqual({ stamp: 0n, isCopy: false })
})
