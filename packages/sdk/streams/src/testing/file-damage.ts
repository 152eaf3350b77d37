/** Damages the real files of a LevelDB at random. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import type { SeededRandom } from '@naru/fakes'

export type Files = ReadonlyMap<string, Buffer>

interface DamageOptions {
  /** The names of the files to choose from. Default: all that hold data. */
  readonly pattern?: RegExp
  readonly kinds?: readonly ('flip' | 'zero' | 'truncate' | 'delete' | 'stale')[]
  /** Earlier contents of the directory, from which a stale file is taken. */
  readonly versions?: readonly Files[]
}

export function readFiles(
  directory: string,
  pattern = /^(CURRENT|EPOCH|DAMAGED|MANIFEST-\d+|\d+\.(log|ldb))$/,
): Files {
  const names = fs.readdirSync(directory).filter((name) => pattern.test(name))
  return new Map(names.map((name) => [name, fs.readFileSync(join(directory, name))]))
}

/** Calls `close`, and then leaves the files as they were before it. */
export async function crash(directory: string, close: () => Promise<void>): Promise<void> {
  const files = readFiles(directory)
  await close()
  fs.rmSync(directory, { recursive: true })
  fs.mkdirSync(directory)
  for (const [name, bytes] of files) fs.writeFileSync(join(directory, name), bytes)
}

/** Returns what it did. */
export function damageFile(
  directory: string,
  random: SeededRandom,
  options: DamageOptions = {},
): string {
  const {
    pattern,
    kinds = ['flip', 'zero', 'truncate', 'delete', 'stale'],
    versions = [],
  } = options
  const files = [...readFiles(directory, pattern)].filter(([, bytes]) => bytes.length > 0)
  if (files.length === 0) return 'none'
  const [name, bytes] = random.pick(files)
  const path = join(directory, name)
  const kind = random.pick(kinds)
  // The filter, the index and the footer are at the end of a table.
  const at = bytes.length - 1 - random.below(Math.min(bytes.length, random.pick([500, Infinity])))
  if (kind === 'flip') bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at)
  if (kind === 'zero') bytes.subarray(at, at + 512).fill(0)
  fs.writeFileSync(path, bytes, { flag: 'r+' })
  if (kind === 'truncate') fs.truncateSync(path, at)
  if (kind === 'delete') fs.rmSync(path)
  if (kind === 'stale') {
    const isAlike = (other: string) => other.replace(/\d+/, '') === name.replace(/\d+/, '')
    const stale = versions.flatMap((files) => [...files]).filter(([other]) => isAlike(other))
    if (stale.length > 0) fs.writeFileSync(path, random.pick(stale)[1])
  }
  return `${kind} at ${at} of ${name}`
}
