import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'

/**
 * Promotes the writer to the old generation, writes 1 MiB to each of six logs 20 times, and prints
 * the MiB retained after each minor GC.
 */
const program = `
  import { InPlaceWrites } from '${new URL('in-place-writes.ts', import.meta.url).href}'
  const storage = { openSegment: () => ({ file: { write() {} }, release() {} }) }
  const writes = new InPlaceWrites({ minBytes: 1, storage, syncSegment() {}, onWritten() {} })
  const take = () => [{ buffers: [Buffer.alloc(1 << 20)] }]
  const logs = Array.from({ length: 6 }, () => ({ flushMode: 'ack', pending: { sizeBytes: 1, take }, truncationCount: 0 }))
  for (let i = 0; i < 3; i++) gc()
  for (let i = 0; i < 20; i++) {
    for (const log of logs) writes.begin(log)
    await new Promise(setImmediate)
    for (const log of logs) if (writes.takeWritten(log).length !== 1) process.exit(1)
    gc({ type: 'minor' })
    console.log(process.memoryUsage().arrayBuffers / 2 ** 20)
  }
`

// On Linux, `process.memoryUsage` reads /proc.
it('written batches are reclaimed by minor GC', { tags: 'procfs' }, () => {
  const options = ['--expose-gc', '--input-type=module', '-e', program]
  const output = execFileSync(process.execPath, options, { env: { NO_COLOR: '1' } })
  expect(Math.max(...output.toString().split('\n').map(Number))).toBeLessThan(20)
})
