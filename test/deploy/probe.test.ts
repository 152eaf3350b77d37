// The health check of the image.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, it } from 'vitest'

const script = join(import.meta.dirname, '../../deploy/probe.js')
const isLikeContainer = ['/proc/1/stat', '/dev/shm'].every(existsSync)

it('a plain check makes one request, however often it runs', async () => {
  const statuses = [200, 200, 503]
  await using server = createServer((_, reply) => reply.writeHead(statuses.shift() ?? 500).end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const args = [script, String((server.address() as AddressInfo).port)]
  for (const code of [0, 0, 1])
    expect(await once(spawn(process.execPath, args), 'exit')).toEqual([code, null])
})

it.runIf(isLikeContainer)(
  'a long poll exits when the readiness changes (needs Linux)',
  async () => {
    let statuses: number[] = []
    await using server = createServer((_, reply) => reply.writeHead(statuses.shift() ?? 500).end())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const start = (...responses: number[]) => {
      statuses = responses
      return spawn(process.execPath, [
        script,
        '--long-poll',
        String((server.address() as AddressInfo).port),
      ])
    }
    const check = async (...responses: number[]) => (await once(start(...responses), 'exit'))[0]

    expect(await check(503, 200)).toBe(0)
    // As with a `timeout` that is shorter than the poll.
    const killed = start(200)
    await once(server, 'request')
    killed.kill('SIGKILL')
    expect(await check(200)).toBe(0)
    expect(await check(200, 503)).toBe(1)
    expect(statuses).toEqual([])
  },
)
