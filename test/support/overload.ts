/**
 * Offers every broker of a plaintext cluster more load than it can take, and then checks that no
 * acknowledged record is lost. Prints a {@link Report} as JSON, and exits with 1 if one is.
 *
 * It imports only Node and the client, so that it also runs in the image, from /opt/naru:
 *
 *   node --input-type=module-typescript - BOOTSTRAP [--seconds 30] [--clients 100] < overload.ts
 *
 * `--clients` is the number of clients of each kind for each broker. `--kinds` selects some of
 * them. A broker's gRPC port must be its Kafka port plus `--grpc-offset`.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { gzipSync } from 'node:zlib'
import { type Client, connect } from '@naru/client'

export interface Report {
  /** Flooded batches that a broker acknowledged over the Kafka protocol. */
  readonly acknowledgedBatches: number
  /** Records of an ordinary producer that ran meanwhile. They are read back. */
  readonly acknowledgedRecords: number
  readonly lost: number
  /** Connections that a broker closed or refused. */
  readonly disconnects: number
}

interface Target {
  readonly host: string
  readonly port: number
  readonly partition: number
}

const kinds = {
  produce: (target: Target) => produce(target, plainBatch),
  compressed: (target: Target) => produce(target, compressedBatch),
  unread: (target: Target) => fetch(target, Number.POSITIVE_INFINITY),
  slow: (target: Target) => fetch(target, 50),
  'grpc-produce': grpcProduce,
  'grpc-unread': grpcTail,
}

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '30' },
    clients: { type: 'string', default: '100' },
    kinds: { type: 'string', default: Object.keys(kinds).join() },
    'grpc-offset': { type: 'string', default: '100' },
  },
})
const topic = `overload-${Date.now()}`
const checkedTopic = `${topic}-checked`
const partitionsPerBroker = 8
const signal = AbortSignal.timeout(Number(options.seconds) * 1000)
const sockets = new Set<net.Socket>()
/** The end of the acknowledged batches, by partition. */
const acknowledgedEnds = new Map<number, bigint>()
const counts = { acknowledgedBatches: 0, disconnects: 0 }

const int = (bytes: number, value: number) =>
  Buffer.from(
    BigInt.asUintN(8 * bytes, BigInt(value))
      .toString(16)
      .padStart(2 * bytes, '0'),
    'hex',
  )
const text = (value: string) => Buffer.concat([int(2, value.length), Buffer.from(value)])
const sized = (...parts: Buffer[]) => {
  const content = Buffer.concat(parts)
  return Buffer.concat([int(4, content.length), content])
}
const varint = (value: number): Buffer =>
  value < 128
    ? Buffer.of(value)
    : Buffer.concat([Buffer.of((value & 127) | 128), varint(value >>> 7)])
const field = (id: number, content: Buffer) =>
  Buffer.concat([varint(id * 8 + 2), varint(content.length), content])

function crc32c(bytes: Buffer): number {
  let crc = -1
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (0x82f63b78 & -(crc & 1))
  }
  return ~crc >>> 0
}

/** A batch of format v2 with one record. */
function batchOf(value: Buffer, { isCompressed }: { isCompressed: boolean }): Buffer {
  const body = Buffer.concat([Buffer.of(0, 0, 0, 1), varint(2 * value.length), value, Buffer.of(0)])
  const record = Buffer.concat([varint(2 * body.length), body])
  const now = int(8, Date.now())
  const header = [int(2, Number(isCompressed)), int(4, 0), now, now, int(14, -1), int(4, 1)]
  const covered = Buffer.concat([...header, isCompressed ? gzipSync(record) : record])
  return Buffer.concat([int(8, 0), sized(int(4, -1), int(1, 2), int(4, crc32c(covered)), covered)])
}

const value = randomBytes(900_000)
const plainBatch = batchOf(value, { isCompressed: false })
const padded = Buffer.concat([randomBytes(200_000)], 2_000_000)
const compressedBatch = batchOf(padded, { isCompressed: true })

/** A request header, followed by `fields`, the topic and one partition. */
function request(key: number, version: number, fields: Buffer[], ...partition: Buffer[]): Buffer {
  const header = [int(2, key), int(2, version), int(4, 0), text('overload')]
  return sized(...header, ...fields, int(4, 1), text(topic), int(4, 1), ...partition)
}

/** Resolves when the socket is closed. */
function track(socket: net.Socket): Promise<void> {
  sockets.add(socket.on('error', () => {}))
  return new Promise((resolve) =>
    socket.on('close', () => {
      sockets.delete(socket)
      resolve()
    }),
  )
}

/** Writes `message` whenever the peer has taken the previous one. */
function flood(stream: NodeJS.WritableStream, message: Buffer): void {
  stream.write(message, (error) => error || setImmediate(flood, stream, message))
}

/** Pipelines Produce v3 requests with acks=all. */
function produce({ host, port, partition }: Target, batch: Buffer): Promise<void> {
  const socket = net.connect(port, host)
  const fields = [int(2, -1), int(2, -1), int(4, 30_000)]
  flood(socket, request(0, 3, fields, int(4, partition), sized(batch)))
  const errorPosition = 22 + topic.length
  const responseBytes = errorPosition + 22
  let received = Buffer.alloc(0)
  socket.on('data', (chunk: Buffer) => {
    received = Buffer.concat([received, chunk])
    for (; received.length >= responseBytes; received = received.subarray(responseBytes)) {
      if (received.readInt16BE(errorPosition) !== 0) continue
      counts.acknowledgedBatches++
      const end = received.readBigInt64BE(errorPosition + 2) + 1n
      if (end > (acknowledgedEnds.get(partition) ?? 0n)) acknowledgedEnds.set(partition, end)
    }
  })
  return track(socket)
}

/** Pipelines Fetch v4 requests for 1 GiB each, and reads a chunk every `pauseMs`. */
function fetch({ host, port, partition }: Target, pauseMs: number): Promise<void> {
  const socket = net.connect(port, host).pause()
  const fields = [int(4, -1), int(4, 500), int(4, 1), int(4, 1 << 30), int(1, 0)]
  const frame = request(1, 4, fields, int(4, partition), int(8, 0), int(4, 1 << 30))
  // Only a write reveals that the broker has closed a connection that is not read.
  const timers = [setInterval(() => socket.write(frame), 250)]
  if (Number.isFinite(pauseMs)) timers.push(setInterval(() => socket.read(), pauseMs))
  return track(socket).then(() => timers.forEach(clearInterval))
}

/** Repeats a call on a connection of its own. */
async function grpcCall(target: Target, method: string, message: Buffer, isRead: boolean) {
  const socket = net.connect(target.port + Number(options['grpc-offset']), target.host)
  const closed = track(socket)
  const session = http2.connect('http://naru', { createConnection: () => socket })
  session.on('error', () => {})
  const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' }
  const frame = Buffer.concat([Buffer.of(0), sized(message)])
  while (!session.destroyed && !session.closed) {
    const call = session.request({ ...headers, ':path': `/naru.v1.${method}` }).end(frame)
    if (isRead) call.resume()
    await Promise.race([once(call, 'close').catch(() => {}), closed])
    call.on('error', () => {}).destroy()
    await sleep(500)
  }
  socket.destroy()
}

function grpcProduce(target: Target): Promise<void> {
  const partition = Buffer.concat([Buffer.of(16), varint(target.partition)])
  const message = Buffer.concat([
    field(1, Buffer.from(topic)),
    partition,
    field(3, field(4, value)),
  ])
  return grpcCall(target, 'ProducerService/Produce', message, true)
}

/** Tails all partitions from their start, without reading. */
function grpcTail(target: Target): Promise<void> {
  const message = Buffer.concat([field(1, Buffer.from(topic)), field(3, field(1, Buffer.of()))])
  return grpcCall(target, 'ConsumerService/Tail', message, false)
}

/** Returns the values that were acknowledged. */
async function sendChecked(client: Client): Promise<string[]> {
  const producer = client.producer()
  const acknowledged: string[] = []
  for (let id = 0; !signal.aborted; id++) {
    const sent = producer.send({ topic: checkedTopic, value: String(id) })
    await Promise.all([sent.then(() => acknowledged.push(String(id))).catch(() => {}), sleep(20)])
  }
  return acknowledged
}

async function countLost(client: Client, acknowledged: readonly string[]): Promise<number> {
  const missing = new Set(acknowledged)
  for await (const record of client.consume(checkedTopic, { from: 'earliest', untilEnd: true })) {
    missing.delete(String(record.value))
  }
  let lost = missing.size
  const offsets = await client.admin.offsets(await client.admin.describeTopic(topic))
  for (const [partition, end] of acknowledgedEnds) {
    lost += Math.max(0, Number(end - (offsets.get(partition)?.end ?? 0n)))
  }
  return lost
}

await using client = await connect(positionals[0] ?? 'localhost:9092')
const { brokers } = await client.admin.cluster.describe()
const replicas = Math.min(3, brokers.length)
for (const [name, count] of [
  [topic, partitionsPerBroker],
  [checkedTopic, 1],
] as const) {
  await client.admin.createTopic(name, { partitions: count * brokers.length, replicas })
}
let view = await client.admin.describeTopic(topic)

async function keepLoading(run: (target: Target) => Promise<void>, partition: number) {
  while (!signal.aborted) {
    const leader = brokers.find(({ nodeId }) => nodeId === view.partitions[partition]?.leader)
    if (leader !== undefined) await run({ ...leader, partition })
    if (!signal.aborted) counts.disconnects++
    await sleep(500)
  }
}

signal.addEventListener('abort', () => {
  for (const socket of sockets) socket.destroy()
})
for (const kind of options.kinds.split(',') as (keyof typeof kinds)[]) {
  for (let index = 0; index < Number(options.clients) * brokers.length; index++) {
    void keepLoading(kinds[kind], index % view.partitions.length)
  }
}
const checked = sendChecked(client)
while (!signal.aborted) {
  await sleep(1000)
  view = await client.admin.describeTopic(topic).catch(() => view)
}
const acknowledged = await checked
const lost = await countLost(client, acknowledged)
await client.admin.deleteTopic(topic)
const report: Report = { ...counts, acknowledgedRecords: acknowledged.length, lost }
console.log(JSON.stringify(report))
process.exit(lost === 0 ? 0 : 1)
