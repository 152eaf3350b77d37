/**
 * Preloaded into a server with `--import`. On SIGWINCH, walks the heap and logs `pinned-buffers`:
 * the large allocations of which only a small part is still in use.
 */
import { Session } from 'node:inspector/promises'
import { isMainThread } from 'node:worker_threads'

export interface PinReport {
  readonly event: 'pinned-buffers'
  /** For each allocation, a description of one view that keeps it alive. */
  readonly pinned: string[]
}

const minAllocationBytes = 8 << 10
const maxUsedShare = 1 / 8
const excerptBytes = 48

/** Collects garbage first. `v8.queryObjects` would return only summaries. */
async function liveViews(): Promise<Uint8Array[]> {
  const session = new Session()
  session.connect()
  const { result } = await session.post('Runtime.evaluate', { expression: 'Uint8Array.prototype' })
  const prototypeObjectId = result.objectId as string
  const { objects } = await session.post('Runtime.queryObjects', { prototypeObjectId })
  const { promise, resolve } = Promise.withResolvers<Uint8Array[]>()
  process.once('live-views', resolve)
  await session.post('Runtime.callFunctionOn', {
    objectId: objects.objectId,
    functionDeclaration: "function () { process.emit('live-views', this) }",
  })
  session.disconnect()
  return (await promise).filter(ArrayBuffer.isView)
}

function describeView(view: Uint8Array): string {
  const text = String.fromCharCode(...view.subarray(0, excerptBytes)).replace(/[^ -~]/g, '.')
  return `${view.length} of ${view.buffer.byteLength} bytes at ${view.byteOffset}: ${text}`
}

async function report(): Promise<void> {
  const allocations = Map.groupBy(await liveViews(), ({ buffer }) => buffer)
  const pinned = [...allocations].flatMap(([{ byteLength }, views]) => {
    const usedBytes = views.reduce((sum, { length }) => sum + length, 0)
    const isPinned = byteLength >= minAllocationBytes && usedBytes < maxUsedShare * byteLength
    return isPinned ? views.slice(0, 1).map(describeView) : []
  })
  process.stderr.write(
    `${JSON.stringify({ event: 'pinned-buffers', pinned } satisfies PinReport)}\n`,
  )
}

/** Uses up Node's pool as traffic would, so that values created at different times share none. */
function exhaustPool(): void {
  for (let count = 0; count < 4; count++) Buffer.allocUnsafe(Buffer.poolSize / 4)
}

if (isMainThread) {
  setInterval(exhaustPool, 1).unref()
  process.on('SIGWINCH', () => void report())
}
