import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'

const succeeds = (program: string, ...args: string[]) => spawnSync(program, args).status === 0

/**
 * The features that not every contributor's machine has, as Vitest tags. A test names those that it
 * needs, and is skipped where one is missing: `it('…', { tags: 'procfs' }, …)`.
 */
export const hostFeatures = [
  {
    name: 'procfs',
    description: "Linux's /proc",
    isAvailable: existsSync('/proc/self/status'),
  },
  {
    name: 'dev-full',
    description: '/dev/full, to which every write fails with ENOSPC',
    isAvailable: existsSync('/dev/full'),
  },
  {
    name: 'loopback-range',
    description: 'All of 127.0.0.0/8, which only Linux routes by default',
    isAvailable: process.platform === 'linux',
  },
  {
    name: 'linux-tcp',
    description: 'Loopback handshakes finish within connect(2), and a full backlog drops SYNs',
    isAvailable: process.platform === 'linux',
  },
  {
    name: 'ps',
    description: 'A ps(1) that selects a process by its id',
    isAvailable: succeeds('ps', '-p', String(process.pid)),
  },
  {
    name: 'lsof',
    description: 'lsof(8)',
    isAvailable: succeeds('lsof', '-v'),
  },
  // `skip: false` would override the `skip: true` of a test's other tag.
].map(({ isAvailable, ...tag }) => (isAvailable ? tag : { ...tag, skip: true }))
