import { lstat, realpath } from 'node:fs/promises'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { ConnectError } from '@naru/connect-api'

/**
 * Resolves the symbolic links in `path`, which need not exist.
 * @param key The worker key that lists `allowed`.
 * @throws ConnectError if the result is outside of `allowed`.
 */
export async function confine(
  path: string,
  allowed: readonly string[],
  key: string,
): Promise<string> {
  const real = await realPathOf(resolve(path))
  const roots = await Promise.all(allowed.map((root) => realPathOf(resolve(root))))
  const contains = (root: string | undefined) =>
    root !== undefined && (real === root || real?.startsWith(join(root, sep)))
  if (real !== undefined && roots.some(contains)) return real
  throw new ConnectError(`Path ${path} is not inside the worker's ${key}`, {
    hint: `Add its directory to ${key}; a symbolic link counts as its target`,
  })
}

/** Undefined for a dangling link, through which a file could be created anywhere. */
async function realPathOf(path: string): Promise<string | undefined> {
  try {
    return await realpath(path)
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
    if (!isMissing || (await lstat(path).catch(() => undefined)) !== undefined) return undefined
    const parent = await realPathOf(dirname(path))
    return parent && join(parent, basename(path))
  }
}
