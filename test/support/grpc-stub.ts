/** gRPC stubs built from the proto files alone, as a client in another language would use. */
import { dirname, join } from 'node:path'
import * as grpc from '@grpc/grpc-js'
import { loadSync, type MessageTypeDefinition, type PackageDefinition } from '@grpc/proto-loader'
import { eventually } from './eventually.ts'
import { root } from './sources.ts'

export type Message = Record<string, unknown>
type Method = (...args: unknown[]) => grpc.ClientDuplexStream<object, Message>

const files = {
  ProducerService: 'naru/v1/producer.proto',
  ConsumerService: 'naru/v1/consumer.proto',
  QueueService: 'naru/v1/queue.proto',
  MetadataService: 'naru/v1/metadata.proto',
  GroupService: 'naru/v1/group.proto',
  BrokerService: 'naru/admin/v1/broker.proto',
  ConfigService: 'naru/admin/v1/config.proto',
  OperationService: 'naru/admin/v1/operation.proto',
  PartitionService: 'naru/admin/v1/partition.proto',
  TopicService: 'naru/admin/v1/topic.proto',
}

export type ServiceName = keyof typeof files

/** 64-bit integers decode as strings, and unset optional fields are absent. */
const options = { includeDirs: [join(root, 'proto')], longs: String, enums: String, defaults: true }

function definitionsFor(service: ServiceName): PackageDefinition {
  return loadSync(files[service], options)
}

export function methodsOf(service: ServiceName): grpc.ServiceDefinition {
  const packageName = dirname(files[service]).replaceAll('/', '.')
  return definitionsFor(service)[`${packageName}.${service}`] as grpc.ServiceDefinition
}

/** The final status of a call. */
export interface CallStatus {
  readonly code: number
  readonly details: string
  /** The reason in google.rpc.ErrorInfo, or empty. */
  readonly reason: string
  /** The invalid field in google.rpc.BadRequest, or empty. */
  readonly field: string
  /** The indexes in the `written` bitmap of naru.v1.PartialWrite, if the status has one. */
  readonly written?: readonly number[]
  /** The naru.v1.Gap, if the status has one. */
  readonly gap?: Message
}

export class GrpcStub implements Disposable {
  readonly #client: grpc.Client & Record<string, Method>

  constructor(address: string, service: ServiceName, userAgent = '') {
    const Client = grpc.makeGenericClientConstructor(methodsOf(service), service)
    this.#client = new Client(address, grpc.credentials.createInsecure(), {
      'grpc.primary_user_agent': userAgent,
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': -1,
    }) as unknown as grpc.Client & Record<string, Method>
  }

  /** Rejects with the {@link CallStatus} when the status is not OK. */
  call(method: string, request: object = {}, timeoutMs = 20_000): Promise<Message> {
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + timeoutMs }
      const callback = (error: grpc.ServiceError | null, message: Message) =>
        error === null ? resolve(message) : reject(toCallStatus(error))
      this.#client[method]?.(request, new grpc.Metadata(), options, callback)
    })
  }

  /** Opens a stream without reading from it. */
  openStream(
    method: string,
    ...request: readonly object[]
  ): grpc.ClientDuplexStream<object, Message> {
    return this.#client[method]?.(...request) as grpc.ClientDuplexStream<object, Message>
  }

  /** Opens a server stream and collects its messages. */
  serverStream(method: string, request: object): StubStream {
    return new StubStream(this.openStream(method, request))
  }

  /** Iterates over a server stream. Leaving the loop cancels the call. */
  async *watch(method: string, request: object): AsyncGenerator<Message> {
    const stream = this.openStream(method, request)
    stream.on('error', () => {})
    try {
      for await (const message of stream) yield message as Message
    } catch (error) {
      throw toCallStatus(error as grpc.ServiceError)
    } finally {
      stream.cancel()
    }
  }

  /** Opens a bidi stream and collects its messages. */
  bidiStream(method: string): StubStream {
    return new StubStream(this.openStream(method))
  }

  /** The underlying grpc-js client, for sending malformed requests. */
  get client(): grpc.Client {
    return this.#client
  }

  [Symbol.dispose](): void {
    this.#client.close()
  }
}

/** Collects the messages and the final status of a stream. */
export class StubStream {
  readonly call: grpc.ClientDuplexStream<object, Message>
  readonly frames: Message[] = []
  /** Resolves with the status. */
  readonly ended: Promise<CallStatus>
  #status: CallStatus | undefined

  constructor(call: grpc.ClientDuplexStream<object, Message>) {
    this.call = call
    call.on('data', (frame: Message) => this.frames.push(frame))
    call.on('error', () => {})
    this.ended = new Promise((resolve) => {
      call.on('status', (status: grpc.StatusObject) => {
        this.#status = toCallStatus(status)
        resolve(this.#status)
      })
    })
  }

  send(...frames: readonly object[]): void {
    for (const frame of frames) this.call.write(frame)
  }

  /** Polls the received frames until `check` returns a value. Rejects if the stream ends first. */
  until<T>(description: string, check: (frames: readonly Message[]) => T | undefined): Promise<T> {
    return eventually(description, () => {
      const result = check(this.frames)
      if (result === undefined && this.#status !== undefined) {
        throw new Error(`${description}: stream ended with ${JSON.stringify(this.#status)}`)
      }
      return result
    })
  }

  /** The frames of one kind. */
  all(kind: string): Message[] {
    return this.frames.filter((frame) => frame[kind]).map((frame) => frame[kind] as Message)
  }

  /** Waits for the frame of this kind with the given zero-based index. */
  waitFor(kind: string, index = 0): Promise<Message> {
    return this.until(`${kind} ${index}`, () => this.all(kind)[index])
  }
}

function toCallStatus({ code, details, metadata }: grpc.StatusObject): CallStatus {
  const [status] = metadata.get('grpc-status-details-bin')
  const reason = /google\.rpc\.ErrorInfo.*?([A-Z][A-Z_]{3,})/s.exec(String(status))?.[1] ?? ''
  const bytes = Buffer.from(status ?? '')
  const result = { code, details, reason, field: violatedField(bytes) }
  if (bytes.includes('naru.v1.Gap')) return { ...result, gap: detailOf(bytes, 'naru.v1.Gap') }
  return bytes.includes(partialWrite) ? { ...result, written: writtenIndexes(bytes) } : result
}

const partialWrite = 'naru.v1.PartialWrite'

function detailOf(status: Buffer, name: string): Message {
  const types = loadSync(
    [files.ProducerService, files.ConsumerService, 'google/rpc/status.proto'],
    options,
  )
  const decode = (type: string, bytes: unknown) =>
    (types[type] as MessageTypeDefinition<Message, Message>).deserialize(bytes as Buffer)
  const details = decode('google.rpc.Status', status)['details'] as Message[]
  const detail = details.find((each) => each['type_url'] === `type.googleapis.com/${name}`)
  return decode(name, detail?.['value'])
}

function writtenIndexes(status: Buffer): number[] {
  const bitmap = detailOf(status, partialWrite)['written'] as Buffer
  return [...Array(8 * bitmap.length).keys()].filter(
    (n) => bitmap.readUInt8(n >> 3) & (1 << (n % 8)),
  )
}

/**
 * Extracts the first violated field. The type name is followed by the lengths of the message and of
 * the violation (one or two bytes each), then by the length-prefixed field name.
 */
function violatedField(status: Buffer): string {
  const prefix = /google\.rpc\.BadRequest..{1,2}?\n.{1,2}?\n/s.exec(status.toString('latin1'))
  const position = prefix === null ? status.length : prefix.index + prefix[0].length
  return status.toString('utf8', position + 1, position + 1 + (status[position] ?? 0))
}
