/** The gRPC API as a program in another language meets it: stubs made of the definitions, and nothing of our client. */
import { dirname, join } from 'node:path'
import * as grpc from '@grpc/grpc-js'
import { loadSync, type PackageDefinition } from '@grpc/proto-loader'
import { eventually } from './eventually.ts'
import { root } from './sources.ts'

export type Message = Record<string, unknown>
type Method = (...given: unknown[]) => grpc.ClientDuplexStream<object, Message>

const files = {
  ProducerService: 'naru/v1/producer.proto',
  ConsumerService: 'naru/v1/consumer.proto',
  MetadataService: 'naru/v1/metadata.proto',
  GroupService: 'naru/v1/group.proto',
  BrokerService: 'naru/admin/v1/broker.proto',
  ConfigService: 'naru/admin/v1/config.proto',
  OperationService: 'naru/admin/v1/operation.proto',
  PartitionService: 'naru/admin/v1/partition.proto',
  TopicService: 'naru/admin/v1/topic.proto',
}

export type ServiceName = keyof typeof files

/** 64-bit integers are texts, and what is optional is absent where nobody has set it. */
const options = { includeDirs: [join(root, 'proto')], longs: String, enums: String, defaults: true }

function definitionsFor(service: ServiceName): PackageDefinition {
  return loadSync(files[service], options)
}

export function methodsOf(service: ServiceName): grpc.ServiceDefinition {
  const inPackage = dirname(files[service]).replaceAll('/', '.')
  return definitionsFor(service)[`${inPackage}.${service}`] as grpc.ServiceDefinition
}

/** How a call has ended. */
export interface Ending {
  readonly code: number
  readonly details: string
  /** Of google.rpc.ErrorInfo, or empty. */
  readonly reason: string
  /** Of google.rpc.BadRequest: the field that is wrong, or empty. */
  readonly field: string
}

export class GrpcStub implements Disposable {
  readonly #client: grpc.Client & Record<string, Method>

  constructor(address: string, service: ServiceName) {
    const Client = grpc.makeGenericClientConstructor(methodsOf(service), service)
    this.#client = new Client(address, grpc.credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': -1,
    }) as unknown as grpc.Client & Record<string, Method>
  }

  /** Rejects with the {@link Ending} when the status is not OK. */
  call(method: string, request: object = {}, timeoutMs = 20_000): Promise<Message> {
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + timeoutMs }
      const answer = (error: grpc.ServiceError | null, message: Message) =>
        error === null ? resolve(message) : reject(endingOf(error))
      this.#client[method]?.(request, new grpc.Metadata(), options, answer)
    })
  }

  /** A stream of which nothing is read yet. */
  begin(method: string, ...request: readonly object[]): grpc.ClientDuplexStream<object, Message> {
    return this.#client[method]?.(...request) as grpc.ClientDuplexStream<object, Message>
  }

  /** A stream to which nothing is said after the request. */
  read(method: string, request: object): StubStream {
    return new StubStream(this.begin(method, request))
  }

  /** The same as a loop; cancelled when that is left. */
  async *watch(method: string, request: object): AsyncGenerator<Message> {
    const stream = this.begin(method, request)
    stream.on('error', () => {})
    try {
      for await (const message of stream) yield message as Message
    } catch (error) {
      throw endingOf(error as grpc.ServiceError)
    } finally {
      stream.cancel()
    }
  }

  /** A stream in both directions. */
  talk(method: string): StubStream {
    return new StubStream(this.begin(method))
  }

  /** The library's own stub, for what a program should not do. */
  get client(): grpc.Client {
    return this.#client
  }

  [Symbol.dispose](): void {
    this.#client.close()
  }
}

/** What has come on a stream, in order, and how it ended. */
export class StubStream {
  readonly call: grpc.ClientDuplexStream<object, Message>
  readonly frames: Message[] = []
  /** Resolves with the status. */
  readonly ended: Promise<Ending>
  #ending: Ending | undefined

  constructor(call: grpc.ClientDuplexStream<object, Message>) {
    this.call = call
    call.on('data', (frame: Message) => this.frames.push(frame))
    call.on('error', () => {})
    this.ended = new Promise((resolve) => {
      call.on('status', (status: grpc.StatusObject) => {
        this.#ending = endingOf(status)
        resolve(this.#ending)
      })
    })
  }

  say(...frames: readonly object[]): void {
    for (const frame of frames) this.call.write(frame)
  }

  /** Looks until the frames have it; fails when the stream ends without. */
  until<T>(what: string, look: (frames: readonly Message[]) => T | undefined): Promise<T> {
    return eventually(what, () => {
      const found = look(this.frames)
      if (found === undefined && this.#ending !== undefined) {
        throw new Error(`${what}: ended with ${JSON.stringify(this.#ending)}`)
      }
      return found
    })
  }

  /** The frames of one kind. */
  all(kind: string): Message[] {
    return this.frames.filter((frame) => frame[kind]).map((frame) => frame[kind] as Message)
  }

  /** Waits for the first frame of a kind behind the first `from` of it. */
  one(kind: string, from = 0): Promise<Message> {
    return this.until(`${kind} ${from}`, () => this.all(kind)[from])
  }
}

function endingOf({ code, details, metadata }: grpc.StatusObject): Ending {
  const [status] = metadata.get('grpc-status-details-bin')
  const reason = /google\.rpc\.ErrorInfo.*?([A-Z][A-Z_]{3,})/s.exec(String(status))?.[1] ?? ''
  return { code, details, reason, field: wrongField(Buffer.from(status ?? '')) }
}

/** What follows the name of the type: lengths of the message and of its first violation, each in one or two bytes, and the field with its length. */
function wrongField(status: Buffer): string {
  const before = /google\.rpc\.BadRequest..{1,2}?\n.{1,2}?\n/s.exec(status.toString('latin1'))
  const at = before === null ? status.length : before.index + before[0].length
  return status.toString('utf8', at + 1, at + 1 + (status[at] ?? 0))
}
