/**
 * The client side of MySQL's replication protocol. The driver's public API has no access to the
 * bytes of binlog events, so this connection does its own login.
 */
import { createHash, publicEncrypt } from 'node:crypto'
import { once } from 'node:events'
import { createConnection, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { ConnectError } from '@naru/connect-api'
import type { Endpoint } from '../connection.ts'
import { ByteReader, FrameSplitter } from './binlog/byte-reader.ts'
import { GtidSet } from './binlog/gtid-set.ts'
import type { BinlogPosition } from './binlog-position.ts'

const markers = { ok: 0, eof: 0xfe, authSwitch: 0xfe, error: 0xff }
const commands = { query: 3, binlogDump: 0x12, binlogDumpGtid: 0x1e }
const capabilities = {
  longPassword: 1,
  protocol41: 1 << 9,
  ssl: 1 << 11,
  secureConnection: 1 << 15,
  pluginAuth: 1 << 19,
}
/** A payload of this size continues in the next packet. */
const maxPayloadSize = 0xffffff
const utf8mb4 = 45
const loginTimeoutMs = 30_000

/**
 * The server must outwait backpressure. Only the first rotate event then lacks a checksum. Without
 * the capability, MariaDB would replace its GTID events.
 */
const sessionSettings = `SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE',
  @mariadb_slave_capability = 4, net_write_timeout = 2147483`

export interface EventListener {
  event(bytes: Buffer): void
  end(): void
  fail(error: Error): void
}

export class ReplicationConnection implements Disposable {
  readonly #endpoint: Endpoint
  readonly #splitter = new FrameSplitter(4, (buffer, start) => 4 + buffer.readUIntLE(start, 3))
  #socket: Socket
  #sequence = 0
  #parts: Buffer[] = []
  /** The responses that `#receive` has not returned yet. */
  readonly #responses: Buffer[] = []
  #listener: EventListener | undefined
  #error: Error | undefined
  #wake: (() => void) | undefined

  constructor(endpoint: Endpoint, signal: AbortSignal) {
    this.#endpoint = endpoint
    const { host, port } = endpoint
    const socket = createConnection({ host, port, signal, noDelay: true, timeout: loginTimeoutMs })
    socket.setKeepAlive(true, 30_000)
    socket.on('timeout', () => {
      if (this.#listener === undefined) socket.destroy(new Error('The connection timed out'))
    })
    this.#socket = this.#listen(socket)
  }

  /**
   * Logs in and streams the events after `start`. With `serverId` 0, the stream ends at the end of
   * the log, and does not displace the connector's other stream.
   */
  async dump(start: BinlogPosition, serverId: number, listener: EventListener): Promise<void> {
    await this.#login()
    this.#command(Buffer.of(commands.query), Buffer.from(sessionSettings))
    await this.#receive()
    const flagsAndId = Buffer.concat([uint(serverId === 0 ? 1 : 0, 2), uint(serverId, 4)])
    if (start.gtids === undefined) {
      const file = Buffer.from(start.file)
      this.#command(Buffer.of(commands.binlogDump), uint(start.pos, 4), flagsAndId, file)
    } else {
      const set = new GtidSet(start.gtids).encode()
      // No file name, and the position of a file's first event.
      const position = Buffer.concat([uint(0, 4), uint(4, 4), uint(0, 4)])
      const command = Buffer.of(commands.binlogDumpGtid)
      this.#command(command, flagsAndId, position, uint(set.length, 4), set)
    }
    if (this.#error !== undefined) throw this.#error
    this.#listener = listener
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  [Symbol.dispose](): void {
    this.#socket.destroy()
  }

  async #login(): Promise<void> {
    const { user, password, tls } = this.#endpoint
    const greeting = new ByteReader(await this.#receive(), 1)
    greeting.terminated()
    greeting.skip(4)
    const head = greeting.bytes(8)
    greeting.skip(19)
    let nonce: Buffer = Buffer.concat([head, greeting.bytes(12)])
    const { ssl, ...always } = capabilities
    const flags = Object.values(always).reduce((sum, flag) => sum | flag, tls ? ssl : 0)
    const options = Buffer.concat([uint(flags, 4), uint(0, 4), Buffer.of(utf8mb4)], 32)
    if (tls !== undefined) {
      this.#send(options)
      await this.#startTls(tls)
    }
    // The server switches to the account's plugin if that is another one.
    let plugin = 'caching_sha2_password'
    const proof = this.#proofOf(plugin, nonce)
    const names = [Buffer.from(`${user}\0`), Buffer.from(`${plugin}\0`)] as const
    this.#send(options, names[0], Buffer.of(proof.length), proof, names[1])
    for (;;) {
      const response = new ByteReader(await this.#receive())
      const marker = response.uint(1)
      if (marker === markers.ok) return
      if (marker === markers.authSwitch) {
        plugin = response.terminated()
        nonce = response.rest().subarray(0, 20)
        this.#send(this.#proofOf(plugin, nonce))
        continue
      }
      // One byte is the outcome of the fast path: 3 if the password was cached, and 4 if not.
      const data = response.rest()
      if (data.length === 1) {
        if (data[0] === 4) this.#send(this.#passwordOr(2))
      } else {
        this.#checkKeyRetrieval()
        this.#send(publicEncrypt(data, xor(Buffer.from(`${password}\0`), nonce)))
      }
    }
  }

  #proofOf(plugin: string, nonce: Buffer): Buffer {
    const password = Buffer.from(this.#endpoint.password)
    if (password.length === 0) return password
    if (plugin === 'sha256_password') return this.#passwordOr(1)
    if (plugin === 'caching_sha2_password') {
      const digest = hash('sha256', password)
      return xor(digest, hash('sha256', hash('sha256', digest), nonce))
    }
    if (plugin === 'mysql_native_password') {
      const digest = hash('sha1', password)
      return xor(digest, hash('sha1', nonce, hash('sha1', digest)))
    }
    throw new ConnectError(`The authentication plugin ${plugin} is not supported`, {
      hint: "Identify the connector's user with caching_sha2_password.",
    })
  }

  /** The password over TLS, and otherwise the plugin's request for the server's public key. */
  #passwordOr(keyRequest: number): Buffer {
    const { tls, password } = this.#endpoint
    return tls === undefined ? Buffer.of(keyRequest) : Buffer.from(`${password}\0`)
  }

  #checkKeyRetrieval(): void {
    if (this.#endpoint.allowPublicKeyRetrieval) return
    throw new Error('the login requires TLS or allowPublicKeyRetrieval')
  }

  async #startTls({ verifyIdentity, ...options }: NonNullable<Endpoint['tls']>): Promise<void> {
    // Bytes that precede the handshake must not pass for the server's.
    if (this.#responses.length + this.#parts.length > 0 || !this.#splitter.isEmpty) {
      throw new Error('The connection received data before the TLS handshake')
    }
    const { host } = this.#endpoint
    const socket = connectTls({
      ...options,
      socket: this.#socket.removeAllListeners('data'),
      host,
      ...(isIP(host) === 0 && { servername: host }),
      ...(!verifyIdentity && { checkServerIdentity: () => undefined }),
    })
    this.#socket = this.#listen(socket)
    await Promise.race([once(socket, 'secureConnect'), once(socket, 'close')])
  }

  #listen(socket: Socket): Socket {
    return socket
      .on('data', (chunk: Buffer) => {
        for (const packet of this.#splitter.push(chunk)) this.#onPacket(packet)
      })
      .on('error', (error) => this.#fail(error))
      .on('close', () => this.#fail(new Error('The server closed the connection')))
  }

  #onPacket(packet: Buffer): void {
    this.#sequence = packet.readUInt8(3) + 1
    let payload = packet.subarray(4)
    if (payload.length === maxPayloadSize || this.#parts.length > 0) {
      this.#parts.push(payload)
      if (payload.length === maxPayloadSize) return
      payload = Buffer.concat(this.#parts.splice(0))
    }
    if (payload[0] === markers.error) this.#fail(serverError(payload))
    else if (this.#listener === undefined) this.#responses.push(payload)
    else if (payload[0] === markers.eof) this.#listener.end()
    else this.#listener.event(payload.subarray(1))
    this.#wake?.()
  }

  #fail(error: Error): void {
    this.#error ??= error
    this.#listener?.fail(this.#error)
    this.#wake?.()
  }

  async #receive(): Promise<Buffer> {
    for (;;) {
      if (this.#error !== undefined) throw this.#error
      const response = this.#responses.shift()
      if (response !== undefined) return response
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
      this.#wake = undefined
    }
  }

  #command(...parts: Buffer[]): void {
    this.#sequence = 0
    this.#send(...parts)
  }

  #send(...parts: Buffer[]): void {
    const payload = Buffer.concat(parts)
    const header = [uint(payload.length, 3), Buffer.of(this.#sequence++)]
    this.#socket.write(Buffer.concat([...header, payload]))
  }
}

/** An error with the properties that the driver's errors have. */
function serverError(payload: Buffer): Error {
  const text = payload.toString('utf8', 3)
  const [, sqlState = '', message] = /^(?:#(.{5}))?(.*)/s.exec(text) ?? []
  const errno = payload.length < 3 ? 0 : payload.readUInt16LE(1)
  return Object.assign(new Error(message), { errno, sqlState })
}

function uint(value: number, size: number): Buffer {
  const buffer = Buffer.alloc(size)
  buffer.writeUIntLE(value, 0, size)
  return buffer
}

function hash(algorithm: string, ...parts: Buffer[]): Buffer {
  return createHash(algorithm).update(Buffer.concat(parts)).digest()
}

function xor(data: Buffer, mask: Buffer): Buffer {
  return Buffer.from(data.map((byte, index) => byte ^ mask.readUInt8(index % mask.length)))
}
