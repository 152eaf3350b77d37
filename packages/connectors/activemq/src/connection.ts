import { readFile } from 'node:fs/promises'
import { isIP, type Socket, connect as tcpConnect } from 'node:net'
import { connect as tlsConnect } from 'node:tls'
import { ConnectError, RetriableError, type TaskContext } from '@naru/connect-api'
import { trustOptions } from '@naru/platform/trust'
import rhea, { type Connection, type EventContext } from 'rhea'
import type { CommonConfig } from './config.ts'

type Context = Omit<TaskContext<object>, 'config'> & { readonly config: CommonConfig }

interface ConnectionOptions {
  /** Bounds the unsettled deliveries. */
  readonly bufferSize: number
  /** The JMS client id, which only one connection may have. By default a random one. */
  readonly clientId?: string | undefined
}

/** Limits the handshake and the broker's silence. The broker sends heartbeats twice as often. */
const timeoutMs = 30_000
const closeTimeoutMs = 2000

const progressEvents = [
  'connection_open',
  'receiver_open',
  'sender_open',
  'sendable',
  'message',
  'settled',
]
const endEvents = [
  'disconnected',
  'connection_error',
  'connection_close',
  'session_error',
  'session_close',
  'receiver_error',
  'receiver_close',
  'sender_error',
  'sender_close',
]

/** One AMQP connection, which is closed with the task. */
export class AmqpConnection {
  readonly amqp: Connection
  readonly #context: Context
  #socket: Socket | undefined
  #failure: unknown
  #wake = () => {}

  static async open(context: Context, options: ConnectionOptions): Promise<AmqpConnection> {
    const { config, clock, resolvePath, resources } = context
    const caFile = config['activemq.ssl.ca.location']
    const ca = caFile === '' ? undefined : await readFile(await resolvePath(caFile))
    const connection = resources.use(new AmqpConnection(context, options, ca))
    const timer = clock.setTimer(timeoutMs, () =>
      connection.fail(new Error(`no AMQP handshake within ${timeoutMs} ms`)),
    )
    await connection.until(() => connection.amqp.is_open()).finally(() => timer.cancel())
    return connection
  }

  private constructor(context: Context, options: ConnectionOptions, ca: Buffer | undefined) {
    const { config, signal } = context
    const url = new URL(config['activemq.url'])
    const isSecure = url.protocol === 'amqps:'
    const host = url.hostname.replace(/^\[|\]$/g, '')
    const port = Number(url.port || (isSecure ? 5671 : 5672))
    const connect = (_port: number, _host: string, _options: unknown, onConnect: () => void) => {
      const servername = isIP(host) === 0 ? host : undefined
      this.#socket = isSecure
        ? tlsConnect({ host, port, servername, ...trustOptions(ca) }, onConnect)
        : tcpConnect({ host, port }, onConnect)
      return this.#socket.setNoDelay()
    }
    const container = rhea.create_container(options.clientId ? { id: options.clientId } : {})
    const username = config['activemq.username']
    this.#context = context
    this.amqp = container.connect({
      // ActiveMQ requires SASL, and this name selects its mechanism ANONYMOUS.
      ...(username === ''
        ? { username: 'anonymous' }
        : { username, password: config['activemq.password'] }),
      host,
      port,
      reconnect: false,
      idle_time_out: timeoutMs,
      session_buffer_size: options.bufferSize,
      connection_details: () => ({ host, port, connect }),
    })
    for (const event of progressEvents) this.amqp.on(event, () => this.#wake())
    for (const event of endEvents) this.amqp.on(event, (source) => this.fail(errorOf(source)))
    for (const event of ['error', 'protocol_error'])
      this.amqp.on(event, (error) => this.fail(error))
    signal.addEventListener('abort', () => this.#wake())
  }

  /** Fails the pending and all later calls of `until`. The first failure is kept. */
  fail(cause: unknown): void {
    this.#failure ??= toConnectError(cause, this.#context.config['activemq.url'])
    this.#wake()
  }

  /** Waits for a condition that events change. Rejects on a failure, or when the task must stop. */
  async until(condition: () => boolean): Promise<void> {
    while (true) {
      if (this.#failure !== undefined) throw this.#failure
      if (condition()) return
      this.#context.signal.throwIfAborted()
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  /** Links stay attached, because closing one would delete its durable subscription. */
  async [Symbol.asyncDispose](): Promise<void> {
    const socket = this.#socket
    if (socket === undefined || socket.closed) return
    const closed = new Promise((resolve) => socket.once('close', resolve))
    // Only a socket that is destroyed with an error makes rhea cancel its timers.
    const abort = () => socket.destroy(new Error('the task stopped'))
    const timer = this.#context.clock.setTimer(closeTimeoutMs, abort)
    // An orderly close sends the last acknowledgements first.
    if (this.amqp.is_open()) this.amqp.close()
    else abort()
    await closed
    timer.cancel()
  }
}

function errorOf({ error, receiver, sender, session, connection }: EventContext): unknown {
  return error ?? (receiver ?? sender)?.error ?? session?.error ?? connection.error
}

const permanentConditions = new Map<unknown, readonly [summary: string, hint: string]>([
  [
    'amqp:unauthorized-access',
    [
      'denied access',
      "Check activemq.username and activemq.password, and the user's permissions on the destination",
    ],
  ],
  ['amqp:not-found', ['has no such destination', 'Check jms.destination.name and its type']],
])

function toConnectError(cause: unknown, url: string): ConnectError {
  const { condition, description, message, code } = Object(cause)
  const detail = description ?? (message || code) ?? condition ?? 'the connection was closed'
  // On a link, the invalid field is the selector. On the connection, where rhea reports an `Error`,
  // it is a client id that a previous task still holds.
  const [summary, hint] =
    condition === 'amqp:invalid-field' && !(cause instanceof Error)
      ? ['rejected the selector', 'Fix jms.message.selector']
      : (permanentConditions.get(condition) ?? [])
  if (hint !== undefined)
    return new ConnectError(`ActiveMQ at ${url} ${summary}: ${detail}`, { cause, hint })
  return new RetriableError(`The connection to ActiveMQ at ${url} failed: ${detail}`, {
    cause,
    hint: 'Check that the broker is running, and that activemq.url is its AMQP transport',
  })
}
