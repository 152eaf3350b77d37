/** Where control sockets live, how they are named, and how stale ones are removed. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, lstatSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import { Failure } from '@naru/cli-kit'

/** A younger socket that refuses connections may be between bind(2) and listen(2). */
const minStaleAgeMs = 60_000

/**
 * As in tmux, the directory is independent of the environment, which can differ between terminals.
 * Unlike TMPDIR or a data directory, it also fits the 104 bytes of a socket address on macOS.
 */
export function socketDirectory(): string {
  return `/tmp/naru-${process.getuid?.()}`
}

/** Creates the directory if necessary, and returns a path that no other launcher uses. */
export async function newSocketPath(directory: string): Promise<string> {
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  checkPrivate(directory)
  await Promise.all(readdirSync(directory).map((name) => removeIfStale(join(directory, name))))
  return join(directory, `${randomBytes(8).toString('hex')}.sock`)
}

/** Includes the sockets that killed launchers have left. */
export function findSockets(directory: string): string[] {
  if (!existsSync(directory)) return []
  checkPrivate(directory)
  return readdirSync(directory).map((name) => join(directory, name))
}

/** The directory is the only access control, and another user may have created it first. */
function checkPrivate(directory: string): void {
  const entry = lstatSync(directory)
  if (entry.isDirectory() && entry.uid === process.getuid?.() && (entry.mode & 0o077) === 0) return
  const message = `${directory} must be a directory of the current user with mode 700`
  throw new Failure('UNUSABLE_DIRECTORY', message, { hint: 'Remove it; `naru dev` recreates it' })
}

async function removeIfStale(path: string): Promise<void> {
  const entry = lstatSync(path, { throwIfNoEntry: false })
  if (!entry?.isSocket() || Date.now() - entry.mtimeMs < minStaleAgeMs) return
  const socket = net.connect(path)
  try {
    await once(socket, 'connect')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') rmSync(path, { force: true })
  } finally {
    socket.destroy()
  }
}
