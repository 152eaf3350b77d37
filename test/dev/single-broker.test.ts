// Single-broker `naru dev`: config files, output, validation and shutdown.
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { servicePort } from '@naru/launcher'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { useCommandHost } from '../support/command-host/index.ts'
import { naru, startNaru } from '../support/naru.ts'
import { occupyPort, reservePort } from '../support/reserved-ports.ts'

const hostedNaru = useCommandHost()

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'naru-dev-'))
})

afterEach(() => {
  rmSync(directory, { recursive: true, force: true })
})

/** Starts one broker. See dev-cluster.test.ts for multi-broker tests. */
const start = (...flags: string[]) =>
  startNaru(['dev', '-n', '1', '--no-console', '--directory', directory, ...flags])

function fileOf(nodeId: number): string {
  return join(directory, `broker-${nodeId}`, 'server.properties')
}

it('prints example commands and preserves the port and data across restarts', async () => {
  const port = await reservePort()
  const dev = async (...flags: string[]) => {
    const { child, exited, until } = start('--no-json', ...flags)
    await until('Press Ctrl-C to stop')
    const result = await hostedNaru([
      'topic',
      'list',
      '-b',
      `localhost:${port}`,
      '--format',
      'name',
    ])
    await hostedNaru(['topic', 'create', 'kept', '-b', `localhost:${port}`])
    child.kill('SIGINT')
    return { topics: result.stdout, ...(await exited) }
  }
  const first = await dev('--port', String(port))
  expect(first).toMatchObject({ code: 0, topics: '', stderr: '' })
  expect(first.stdout).toMatch(
    new RegExp(
      `✓ broker 1 {3}kafka localhost:${port} {3}grpc :${port + 100} {8}ready in \\d+\\.\\d s\\n`,
    ),
  )
  expect(first.stdout).toContain(
    `npx --no-install naru consume orders -o start -n 1 -b localhost:${port}\n`,
  )
  expect(first.stdout).toContain('stopped; data is preserved')
  expect(await dev()).toMatchObject({ code: 0, topics: 'kept\n' })
})

it('serves the console on another port if its own is in use', async () => {
  const port = await reservePort()
  // If this fails, the port is in use already.
  await using _other = net
    .createServer()
    .listen(servicePort(8080, port), '127.0.0.1')
    .on('error', () => {})
  const flags = ['-n', '1', '--no-json', '--port', String(port), '--directory', directory]
  const { child, exited, until, output } = startNaru(['dev', ...flags], { timeoutMs: 120_000 })
  await until('Press Ctrl-C to stop')
  const url = /Console +(\S+)/.exec(output.stdout)?.[1]
  expect(url).not.toContain(`:${servicePort(8080, port)}`)
  const killing = await fetch(`${url}/api/brokers/1/kill`, { method: 'POST' })
  expect(await killing.json()).toMatchObject({ message: 'Broker 1 is the last one running' })
  child.kill('SIGINT')
  expect(await exited).toMatchObject({ code: 0 })
})

it('does not overwrite an existing config file', async () => {
  const port = await reservePort()
  const dev = async () => {
    const { child, exited, until } = start('--port', String(port))
    await until('cluster-ready')
    child.kill('SIGINT')
    await exited
  }
  await dev()
  const written = readFileSync(fileOf(1), 'utf8')
  expect(written).toContain(`listeners=PLAINTEXT://localhost:${port}\n`)
  expect(written).toContain(`naru.internal.listeners=localhost:${port + 200}\n`)
  writeFileSync(fileOf(1), `# mine\n${written}`)
  await dev()
  expect(readFileSync(fileOf(1), 'utf8')).toBe(`# mine\n${written}`)
})

it('prints one JSON line per event without a terminal', async () => {
  const port = await reservePort()
  const { child, exited, until } = start('--port', String(port))
  await until('cluster-ready')
  child.kill('SIGINT')
  const { code, stdout, stderr } = await exited
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  const bootstrap = `localhost:${port}`
  const listeners = [{ listener: 'PLAINTEXT', host: 'localhost', port }]
  expect(
    stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toMatchObject([
    { event: 'ready', nodeId: 1, pid: expect.any(Number), bootstrap, directory, listeners },
    { event: 'cluster-ready', brokers: [1], bootstrap, directory, readyMs: expect.any(Number) },
    { event: 'stopped' },
  ])
})

it('exits with 0 when interrupted during startup', async () => {
  const { child, exited, until } = start('--port', String(await reservePort()), '--no-json')
  await until('data in')
  child.kill('SIGINT')
  const { code, stdout, stderr } = await exited
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  expect(stdout).toContain('stopped; data is preserved')
})

it('reports why the broker failed to start', async () => {
  const other = await occupyPort()
  // Make the HTTP port collide: see port-layout.ts.
  const port = String(other.port - 300)
  const { code, stdout, stderr } = await start('--port', port).exited
  other.close()
  expect(code).toBe(1)
  expect(stderr).toContain('✗ The broker exited with code 1')
  expect(stderr).toContain(`Socket error on 127.0.0.1:${other.port}: EADDRINUSE`)
  expect(JSON.parse(stdout)).toMatchObject({ event: 'exited', nodeId: 1, code: 1, signal: null })
})

it('fails early if the port is in use', async () => {
  const other = await occupyPort()
  const { code, stderr } = await start('--port', String(other.port)).exited
  other.close()
  expect(code).toBe(1)
  expect(stderr).toContain(`localhost:${other.port} is in use`)
  expect(existsSync(fileOf(1))).toBe(false)
})

it('reports the exit of its only broker and exits', async () => {
  const { exited, until, output } = start('--port', String(await reservePort()))
  await until('cluster-ready')
  process.kill(JSON.parse(output.stdout.split('\n')[0] as string).pid, 'SIGKILL')
  const { code, stdout, stderr } = await exited
  expect(code).toBe(1)
  expect(stderr).toContain('✗ The broker exited on SIGKILL')
  expect(stdout).toContain('"event":"exited","nodeId":1,"code":null,"signal":"SIGKILL"')
})

it('stops the broker when the launcher is killed', async () => {
  const port = await reservePort()
  const { child, exited, until } = start('--port', String(port))
  await until('cluster-ready')
  child.kill('SIGKILL')
  await exited
  await expect
    .poll(
      async () => {
        const socket = net.connect(port, '127.0.0.1')
        const [error] = await Promise.race([once(socket, 'connect'), once(socket, 'close')]).catch(
          (failed) => [failed],
        )
        socket.destroy()
        return error?.code
      },
      { timeout: 20_000 },
    )
    .toBe('ECONNREFUSED')
})

it('rejects a lower broker count and malformed config files', async () => {
  for (const nodeId of [1, 2]) {
    mkdirSync(join(directory, `broker-${nodeId}`))
    writeFileSync(fileOf(nodeId), `node.id=${nodeId}\n`)
  }
  const scaleDown = await start('-n', '1').exited
  expect(scaleDown).toMatchObject({ code: 2, stdout: '' })
  expect(scaleDown.stderr).toContain(`✗ Cannot run one broker: ${directory} has 2`)
  expect(scaleDown.stderr).toContain('hint: -n 2 runs all of them')
  writeFileSync(fileOf(1), '\nnonsense\n')
  const unreadable = await start().exited
  expect(unreadable).toMatchObject({ code: 2, stdout: '' })
  expect(unreadable.stderr).toContain(
    `✗ Cannot parse the line: expected key=value (${fileOf(1)}, line 2)`,
  )
})

it('rejects an out-of-range port or broker count', async () => {
  const [port, brokers] = await Promise.all([
    naru(['dev', '--port', '65137']),
    naru(['dev', '-n', '101']),
  ])
  expect(port).toMatchObject({ code: 2, stdout: '' })
  expect(port.stderr).toContain('--port must be an integer from 1 to 65136')
  expect(brokers.stderr).toContain('--brokers must be an integer from 1 to 100')
})
