/** Uses /proc to find the process that listens on a port, and its command line. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import type { ProcessInfo } from './process-info.ts'

const listening = '0A'

/** Returns undefined if no process visible to this user listens on the port. */
export function findListener(port: number): ProcessInfo | undefined {
  const sockets = new Set(listeningSockets(port).map((inode) => `socket:[${inode}]`))
  const pids = listDirectory('/proc').filter((name) => /^\d+$/.test(name))
  const owner = pids.find((pid) =>
    listDirectory(`/proc/${pid}/fd`).some((file) =>
      sockets.has(readLink(`/proc/${pid}/fd/${file}`)),
    ),
  )
  return owner === undefined ? undefined : readProcessInfo(Number(owner))
}

/** Returns undefined if the process has exited. */
export function readProcessInfo(pid: number): ProcessInfo | undefined {
  const status = readText(`/proc/${pid}/status`)
  if (status === '' || /^State:\s+Z/m.test(status)) return undefined
  return { pid, command: readText(`/proc/${pid}/cmdline`).split('\0').filter(Boolean) }
}

/** Inodes of the sockets that listen on a port, on any address. */
function listeningSockets(port: number): string[] {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`
  const lines = ['tcp', 'tcp6'].flatMap((name) => readText(`/proc/net/${name}`).split('\n'))
  return lines
    .map((line) => line.trim().split(/\s+/))
    .filter(([, local, , state]) => local?.endsWith(suffix) === true && state === listening)
    .map((columns) => columns[9] as string)
}

/** Reads of /proc fail if the process has exited or belongs to another user. */
function readOrDefault<T>(read: () => T, fallback: T): T {
  try {
    return read()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error
    return fallback
  }
}

const readText = (path: string) => readOrDefault(() => readFileSync(path, 'utf8'), '')
const readLink = (path: string) => readOrDefault(() => readlinkSync(path), '')
const listDirectory = (path: string) => readOrDefault(() => readdirSync(path), [])
