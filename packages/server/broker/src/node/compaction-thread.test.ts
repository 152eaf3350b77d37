import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'

/** Runs `program` in a child process and returns its stdout. */
function outputOf(program: string, { maxFiles = 1_000 } = {}): string {
  const script = `
    import { openSync } from 'node:fs'
    import { CompactionThread } from '${new URL('./compaction-thread.ts', import.meta.url)}'
    // The worker thread does not keep the process alive.
    const alive = setInterval(() => {}, 1_000)
    ${program}
    clearInterval(alive)
  `
  const command = [process.execPath, '--eval', script]
  const limited = `ulimit -n ${maxFiles} && exec "$@"`
  return execFileSync('sh', ['-c', limited, 'sh', ...command], { encoding: 'utf8' })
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
