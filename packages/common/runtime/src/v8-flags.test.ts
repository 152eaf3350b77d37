import { fork, type SpawnSyncOptions, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { afterAll, expect, it, vi } from 'vitest'
import { throughputFlags } from './v8-flags.ts'

vi.setConfig({ testTimeout: 60_000 })

const directory = mkdtempSync(`${tmpdir()}/naru-flags-`)
afterAll(() => rmSync(directory, { recursive: true }))
const script = `${directory}/script.mjs`
writeFileSync(
  script,
  `import { brokerVariables, relaunchWithFlags, throughputFlags } from '${new URL('./v8-flags.ts', import.meta.url)}'
  relaunchWithFlags(throughputFlags, brokerVariables)
  const state = { pid: process.pid, flags: process.execArgv, args: process.argv.slice(2) }
  if (process.send) process.send(state)
  else console.log(JSON.stringify(state))`,
)

function run(args: readonly string[], options: SpawnSyncOptions = {}) {
  const { pid, stdout, stderr } = spawnSync(process.execPath, args, options)
  expect(String(stderr)).toBe('')
  return { pid, state: JSON.parse(String(stdout)) }
}

it('relaunches with the flags, keeping the pid and the arguments', () => {
  const { pid, state } = run([script, 'a b', ''])
  expect(throughputFlags).not.toEqual([])
  expect(state).toEqual({ pid, flags: throughputFlags, args: ['a b', ''] })
})

it('does not override flags from the command line or NODE_OPTIONS', () => {
  const env = { NODE_OPTIONS: '--max_semi_space_size=32' }
  const { flags } = run(['--concurrent-array-buffer-sweeping', script], { env }).state
  expect(flags).toContain('--concurrent-array-buffer-sweeping')
  expect(flags.join()).not.toMatch(/semi-space|no-concurrent/)
})

it('enlarges a thread pool that is running already', { tags: 'procfs' }, () => {
  const source = `import fs from 'node:fs/promises'
    import { brokerVariables, relaunchWithFlags } from '${new URL('./v8-flags.ts', import.meta.url)}'
    await fs.stat('/')
    relaunchWithFlags([], brokerVariables)
    console.log((await fs.readdir('/proc/self/task')).length)`
  writeFileSync(`${directory}/threads.mjs`, source)
  const threads = (env: NodeJS.ProcessEnv) => run([`${directory}/threads.mjs`], { env }).state
  expect(threads({})).toBeGreaterThan(32)
  expect(threads({ UV_THREADPOOL_SIZE: '2' })).toBeLessThan(32)
})

it('omits the flags that the V8 of a later Node does not know', () => {
  const node = `${directory}/node`
  const listing = 'Options:\\n  --expose-gc (a)\\n  --concurrent-array-buffer-sweeping (b)\\n'
  writeFileSync(node, `#!/bin/sh\nprintf '${listing}'`, { mode: 0o755 })
  const flagsWith = (execPath: string) => {
    const source = `Object.defineProperty(process.versions, 'node', { value: '27.0.0' })
      process.execPath = ${JSON.stringify(execPath)}
      const { throughputFlags } = await import('${new URL('./v8-flags.ts', import.meta.url)}')
      console.log(JSON.stringify(throughputFlags))`
    return run(['--eval', source]).state
  }
  expect(flagsWith(process.execPath)).toEqual(throughputFlags)
  expect(flagsWith(node)).toEqual(['--no-concurrent-array-buffer-sweeping', '--expose-gc'])
})

it('keeps the IPC channel of a forked process', async () => {
  const [state] = await once(fork(script, { execArgv: [] }), 'message')
  expect(state.flags).toEqual([])
})
