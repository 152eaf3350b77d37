import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'

/** Runs `program` in a child process and returns its stdout. */
function outputOf(program: string, { maxFiles = 1_000, preloaded = '' } = {}): string {
  const script = `
    import { openSync } from 'node:fs'
    import { CompactionThread } from '${new URL('./compaction-thread.ts', import.meta.url)}'
    // The worker thread does not keep the process alive.
    const alive = setInterval(() => {}, 1_000)
    ${program}
    clearInterval(alive)
  `
  const flags = ['--import', `data:text/javascript,${encodeURIComponent(preloaded)}`]
  const command = [process.execPath, ...flags, '--eval', script]
  const limited = `ulimit -n ${maxFiles} && exec "$@"`
  const cache = mkdtempSync(`${tmpdir()}/naru-compile-cache-`)
  onTestFinished(() => rmSync(cache, { recursive: true }))
  const env = { ...process.env, NODE_COMPILE_CACHE: cache }
  return execFileSync('sh', ['-c', limited, 'sh', ...command], { encoding: 'utf8', env })
}

it('reports descriptor exhaustion as EMFILE, not as a log error', () => {
  const program = `
    try {
      for (;;) openSync('/dev/null')
    } catch {}
    await new CompactionThread().begin({}).catch(({ code }) => console.log(code))
  `
  expect(outputOf(program, { maxFiles: 64 })).toBe('EMFILE\n')
})

it('does not load the type stripper (Amaro) in the worker', () => {
  const program = `
    process.getBuiltinModule('node:module').flushCompileCache()
    for (let i = 0; i < 2; i++) {
      const thread = new CompactionThread()
      await thread.begin({}).catch(() => {})
      await thread.close()
    }
  `
  // The worker registers its message listener after loading all modules.
  const preloaded = `
    import { writeSync } from 'node:fs'
    import { isMainThread, parentPort } from 'node:worker_threads'
    const { on } = parentPort ?? {}
    if (!isMainThread) parentPort.on = (...listener) => {
      writeSync(1, process.moduleLoadList.some((name) => name.includes('amaro')) ? 'Amaro ' : 'none ')
      return on.apply(parentPort, listener)
    }
  `
  expect(outputOf(program, { preloaded })).toBe('none none ')
})
