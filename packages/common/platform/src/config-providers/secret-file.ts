import { readFileSync, statSync } from 'node:fs'

const pipes = new Map<string, string>()

/**
 * Reads a file with a secret, which callers read repeatedly to notice a rotation. The first content
 * of a pipe is remembered, because a second read of it would block.
 */
export function readSecretFile(path: string): string {
  const text = pipes.get(path) ?? readFileSync(path, 'utf8')
  if (!pipes.has(path) && !statSync(path).isFile()) pipes.set(path, text)
  return text
}
