import type { Address } from '@naru/base'
import { Connection, type ConnectionOptions } from './connection.ts'
import { formatAddress } from './diagnosis.ts'

/** One connection per broker. Responses are ordered, so long polls need a dedicated pool. */
export class ConnectionPool {
  readonly #options: ConnectionOptions
  readonly #connections = new Map<string, Promise<Connection>>()
  readonly #opened = new Map<string, Connection>()
  readonly #closing = new AbortController()
  readonly #onClose: () => void

  constructor(options: ConnectionOptions, onClose: () => void = () => {}) {
    this.#options = options
    this.#onClose = onClose
  }

  /** Returns the connection if it is already open. */
  peek(address: Address): Connection | undefined {
    const connection = this.#opened.get(formatAddress(address))
    return connection?.isOpen ? connection : undefined
  }

  async get(address: Address): Promise<Connection> {
    const key = formatAddress(address)
    const existing = this.#connections.get(key)
    if (existing !== undefined) {
      const connection = await existing
      if (connection.isOpen) return connection
      // A concurrent caller has already reconnected.
      if (this.#connections.get(key) !== existing) return this.get(address)
    }
    const opening = Connection.open(address, this.#options, this.#closing.signal)
    this.#connections.set(key, opening)
    opening.then(
      (connection) => this.#opened.set(key, connection),
      () => this.#connections.delete(key),
    )
    return opening
  }

  async close(): Promise<void> {
    this.#onClose()
    this.#closing.abort()
    const all = await Promise.allSettled(this.#connections.values())
    for (const result of all) if (result.status === 'fulfilled') result.value.close()
    this.#connections.clear()
    this.#opened.clear()
  }
}
