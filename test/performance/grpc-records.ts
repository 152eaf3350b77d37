/**
 * Compares ProduceStream and Consume throughput with a bare gRPC stream: one broker, one client,
 * one stream, 100 records of 1 KB per message. The client handles only encoded bytes, so its
 * serialization cost is excluded.
 * Usage: node test/performance/grpc-records.ts [megabytes] [rounds] [naru.flush]
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
} from '@grpc/grpc-js'
import { loadSync, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader'
import { cpuSeconds } from '@naru/bench'
import { connect } from '@naru/client'
import { BrokerProcess } from '../support/broker-process.ts'

type Stream = ClientDuplexStream<Buffer, Buffer>

const megabytes = Number(process.argv[2] ?? 300)
const recordsPerMessage = 100
const recordBytes = 1_000
const messages = Math.round((megabytes * 1e6) / (recordsPerMessage * recordBytes))
const partitions = 6
const rounds = Number(process.argv[3] ?? 3)
const flush = process.argv[4] ?? 'ack'
const barePath = '/bare/Stream'
const raw = (bytes: Buffer) => bytes
const proto = fileURLToPath(new URL('../../proto', import.meta.url))
const channel = {
  'grpc.max_receive_message_length': -1,
  'grpc-node.flow_control_window': 1 << 20,
}

if (process.argv[2] === 'bare') await serveBare()
else await compare()

/**
 * Acknowledges each message with one byte. An 8-byte first message (count, size) reverses the
 * roles: the server sends and the client acknowledges.
 */
async function serveBare(): Promise<void> {
  const server = new Server(channel)
  const stream = (call: ServerDuplexStream<Buffer, Buffer>) => {
    let isSending = false
    call.on('data', (bytes: Buffer) => {
      if (isSending) return
      isSending = bytes.length === 8
      if (!isSending) call.write(bytes.subarray(0, 1))
      else void send(call, bytes.readUInt32BE(0), () => Buffer.alloc(bytes.readUInt32BE(4)))
    })
    call.on('end', () => call.end())
  }
  server.register(barePath, stream, raw, raw, 'bidi')
  const port = await new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    )
  })
  console.log(port)
}

async function compare(): Promise<void> {
  const bare = spawn(process.execPath, [fileURLToPath(import.meta.url), 'bare'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const [port] = await once(bare.stdout, 'data')
  const settings = ['naru.grpc.listeners=127.0.0.1:0', `naru.flush=${flush}`]
  await using broker = await BrokerProcess.start(settings)
  await using client = await connect(broker.bootstrap)
  const connectTo = (address: string) => new Client(address, credentials.createInsecure(), channel)
  const [bareClient, brokerClient] = [
    connectTo(`127.0.0.1:${Number(port)}`),
    connectTo(broker.grpcAddress),
  ]
  const open = (grpcClient: Client, path: string): Stream =>
    grpcClient.makeBidiStreamRequest(path, raw, raw, new Metadata(), {})
  const produce = methodOf('producer', 'ProduceStream')
  const consume = methodOf('consumer', 'Consume')
  for (let round = 1; round <= rounds; round++) {
    const topic = `moved-${round}`
    await client.admin.createTopic(topic, { partitions })
    const batches = Array.from({ length: partitions }, (_, partition) =>
      produce.requestSerialize({ batch: batchOf(topic, partition) }),
    )
    const up = await measure(bare.pid, () => write(open(bareClient, barePath), batches))
    const written = await measure(broker.pid, () =>
      write(open(brokerClient, produce.path), batches, 1),
    )
    report(`round ${round}: write`, up, written)
    const bareRequest = Buffer.alloc(8)
    bareRequest.writeUInt32BE(messages, 0)
    bareRequest.writeUInt32BE((batches[0] as Buffer).length, 4)
    const start = {
      group: topic,
      topics: [topic],
      autoOffsetReset: { earliest: {} },
      creditBytes: 64 << 20,
    }
    // An offset beyond the log end acknowledges everything delivered so far.
    const offsets = batches.map((_, partition) => {
      return { topic, partition, offset: '1000000000000' }
    })
    const done = consume.requestSerialize({ processed: { offsets } })
    const first = consume.requestSerialize({ start })
    const down = await measure(bare.pid, () => read(open(bareClient, barePath), bareRequest, done))
    const consumed = await measure(broker.pid, () =>
      read(open(brokerClient, consume.path), first, done),
    )
    report(`round ${round}: read`, down, consumed)
  }
  bareClient.close()
  brokerClient.close()
  bare.kill()
  await broker.stop()
}

function batchOf(topic: string, partition: number): object {
  const value = Buffer.alloc(recordBytes, 'naru')
  return { topic, partition, records: Array(recordsPerMessage).fill({ value }) }
}

/** Sends all messages and waits for their responses, plus `extraResponses` unsolicited ones. */
async function write(call: Stream, payloads: readonly Buffer[], extraResponses = 0): Promise<void> {
  const responses = received(call, messages + extraResponses)
  await send(call, messages, (index) => payloads[index % payloads.length] as Buffer)
  await responses
  call.end()
}

/** Sends one request and waits for all records, acknowledging each message like a group member. */
function read(call: Stream, request: Buffer, ack: Buffer): Promise<void> {
  let remaining = messages * recordsPerMessage * recordBytes
  return new Promise((resolve, reject) => {
    call.on('error', reject)
    call.on('data', ({ length }: Buffer) => {
      remaining -= length
      if (remaining > 0) return void call.write(ack)
      call.end()
      resolve()
    })
    call.write(request)
  })
}

function received(call: Stream, count: number): Promise<void> {
  let remaining = count
  return new Promise((resolve, reject) => {
    call.on('data', () => {
      if (--remaining === 0) resolve()
    })
    call.on('error', reject)
  })
}

async function send(
  call: { write(bytes: Buffer): boolean; once(event: 'drain', listener: () => void): unknown },
  count: number,
  message: (index: number) => Buffer,
): Promise<void> {
  for (let sent = 0; sent < count; sent++) {
    if (!call.write(message(sent)))
      await new Promise<void>((resolve) => call.once('drain', resolve))
  }
}

interface Measurement {
  readonly rate: number
  readonly cpu: number
}

/** Returns MB/s and the server's CPU seconds per GB. */
async function measure(
  pid: number | undefined,
  transfer: () => Promise<void>,
): Promise<Measurement> {
  const cpuBefore = await cpuSeconds(pid ?? 0)
  const startedMs = performance.now()
  await transfer()
  const seconds = (performance.now() - startedMs) / 1_000
  const cpu = (((await cpuSeconds(pid ?? 0)) - cpuBefore) / megabytes) * 1_000
  return { rate: megabytes / seconds, cpu }
}

function report(label: string, bare: Measurement, naru: Measurement): void {
  const text = ({ rate, cpu }: Measurement) => `${rate.toFixed(0)} MB/s (${cpu.toFixed(1)} s/GB)`
  const percent = Math.round((100 * naru.rate) / bare.rate)
  console.log(`${label}: bare ${text(bare)}, broker ${text(naru)} = ${percent} %`)
}

function methodOf(file: string, method: string): MethodDefinition<object, object> {
  const loaded = loadSync(`naru/v1/${file}.proto`, { includeDirs: [proto] })
  const name = `naru.v1.${file === 'producer' ? 'Producer' : 'Consumer'}Service`
  return (loaded[name] as ServiceDefinition)[method] as MethodDefinition<object, object>
}
