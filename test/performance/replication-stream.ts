/**
 * Measures one replication stream between two processes: throughput at one frame per event-loop
 * tick, and the CPU and memory of both sides.
 * Usage: node test/performance/replication-stream.ts [megabytes]
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { MessageStream } from '@naru/base'
import { cpuSeconds } from '@naru/bench'
import { systemClock } from '@naru/platform'
import { createGrpcNetwork } from '../../packages/server/rpc/src/index.ts'
import type {
  LeaderFrame,
  OutgoingLeaderFrame,
} from '../../packages/server/rpc/src/replication/index.ts'
import { memory } from '../support/process-memory.ts'

const recordBytes = [16 << 10, 256 << 10, 1 << 20]
const localhost = { host: '127.0.0.1', port: 0 }
const network = createGrpcNetwork(systemClock)
const [role = '1024', ...args] = process.argv.slice(2)

if (role === 'lead') await lead(...(args.map(Number) as [number, number]))
else for (const size of recordBytes) await measure(size, Number(role) << 20)

/** Sends `count` frames with `size` bytes of records to the follower. */
async function lead(size: number, count: number): Promise<void> {
  const server = await network.listen(localhost, (stream) => {
    const push = createPusher(stream, Buffer.alloc(size, 'naru'), count)
    stream.handle({ message: () => push.begin(), drain: push.go, close: () => process.exit() })
  })
  console.log(server.address.port)
}

function createPusher(stream: MessageStream, records: Buffer, count: number) {
  let sent = 0
  const sendNext = () => {
    if (sent === count) return
    const offset = BigInt(sent++)
    const batches = [{ id: 1, logStartOffset: 0n, highWatermark: offset, records: [records] }]
    const frame: OutgoingLeaderFrame = { batches }
    if (stream.send(frame)) setImmediate(sendNext)
  }
  // Only the first message starts the push; later ones are acknowledgements.
  const begin = () => {
    if (sent === 0) sendNext()
  }
  return { begin, go: sendNext }
}

async function measure(size: number, bytes: number): Promise<void> {
  const count = Math.ceil(bytes / size)
  const leader = spawn(
    process.execPath,
    [fileURLToPath(import.meta.url), 'lead', `${size}`, `${count}`],
    { stdio: ['ignore', 'pipe', 'inherit'] },
  )
  const [port] = await once(leader.stdout, 'data')
  await report(size, count, leader, Number(port))
  leader.kill()
  await once(leader, 'exit')
}

async function report(size: number, count: number, leader: ChildProcess, port: number) {
  const pids = [leader.pid as number, process.pid]
  const cpuBefore = await Promise.all(pids.map(cpuSeconds))
  const startedMs = performance.now()
  await follow(port, count)
  const seconds = (performance.now() - startedMs) / 1_000
  const [leaderCpu, followerCpu] = (await Promise.all(pids.map(cpuSeconds))).map(
    (total, index) => total - (cpuBefore[index] as number),
  )
  const gigabytes = (size * count) / 1e9
  const perGb = (cpu = 0) => (cpu / gigabytes).toFixed(2)
  const [a, b] = (await Promise.all(pids.map(memory))).map(({ peakMb }) => peakMb)
  console.log(
    `${size >> 10} KB: ${((gigabytes * 1e3) / seconds).toFixed(0)} MB/s,` +
      ` CPU s/GB leader ${perGb(leaderCpu)}, follower ${perGb(followerCpu)}; peak ${a} and ${b} MB`,
  )
}

/** Receives all frames and acknowledges once per event-loop tick. */
function follow(port: number, count: number): Promise<void> {
  const stream = network.open({ ...localhost, port }, 'replication')
  let received = 0
  let isAckScheduled = false
  const acknowledge = () => {
    isAckScheduled = false
    const offset = BigInt(received)
    const acknowledgement = {
      id: 1,
      logEndOffset: offset,
      flushedOffset: offset,
      highWatermark: offset,
    }
    stream.send({ acknowledgements: [acknowledgement] })
  }
  return new Promise((resolve) => {
    stream.handle({
      message(frame) {
        received += (frame as LeaderFrame).batches.length
        if (received === count) {
          resolve()
          stream.reset()
        } else if (!isAckScheduled) {
          isAckScheduled = true
          setImmediate(acknowledge)
        }
      },
      drain() {},
      close() {},
    })
    acknowledge()
  })
}
