import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { describe, expect, it } from 'vitest'
import * as procfs from './procfs.ts'
import * as ps from './ps.ts'

describe.each([
  { name: '/proc', table: procfs, tags: ['procfs'] },
  { name: 'ps and lsof', table: ps, tags: ['ps', 'lsof'] },
])('$name', ({ table, tags }) => {
  it('finds the process that listens on a port', { tags }, async () => {
    await using server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const listener = table.findListener((server.address() as AddressInfo).port)
    expect(listener).toMatchObject({ pid: process.pid })
    expect(listener?.command.join(' ')).toContain('node')
  })

  it('does not find a process that has exited', { tags }, () => {
    expect(table.readProcessInfo(spawnSync('true').pid)).toBeUndefined()
  })
})
