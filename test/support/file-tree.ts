import { hash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

/** Every entry below a directory, by relative path, with the hash of its content. */
export function snapshotTree(directory: string): Record<string, string> {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true }).map((entry) => {
    const path = join(entry.parentPath, entry.name)
    return [relative(directory, path), entry.isFile() ? hash('sha1', readFileSync(path)) : '']
  })
  return Object.fromEntries(entries)
}

/** Writes a file, and creates its parents. */
export function writeFileWithParents(path: string, content: string | Buffer = 'user data'): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
}
