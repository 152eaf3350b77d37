import { setTimeout as sleep } from 'node:timers/promises'
import type { BrokerView } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { type KafkaError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { recoveryTimeoutMs } from '../partition-stalls.ts'
import { call, isDisconnect, RequestConnection } from './request-connection.ts'

const keyTypes = { group: 0, transaction: 1 }

/** One request for each of many groups or transactional ids. */
export interface KeyedRequests {
  readonly type: keyof typeof keyTypes
  readonly keys: readonly string[]
  /** Resolves with the error code of the response. */
  send(connection: RequestConnection, key: string): Promise<number>
}

/** A broker serves one request of a connection at a time, so only many of them fill its batches. */
const connectionsPerBroker = 128
/** The keys of one call are spread over this many connections, with one write to each. */
const writesPerCall = 64
const minBackoffMs = 20
const maxBackoffMs = 1_000

/** Routes requests to group and transaction coordinators. */
export class Coordinators implements Disposable {
  readonly #brokers: readonly BrokerView[]
  readonly #connections = new Map<string, RequestConnection>()
  readonly #closing = new AbortController()
  #lookups = 0
  #writes = 0

  constructor(brokers: readonly BrokerView[]) {
    this.#brokers = brokers
  }

  /** Returns the coordinator of each key that has one at the moment. */
  async find(
    type: KeyedRequests['type'],
    keys: readonly string[],
  ): Promise<Map<string, BrokerView>> {
    const broker = this.#brokers[this.#lookups++ % this.#brokers.length] as BrokerView
    const request = { key: '', keyType: keyTypes[type], coordinatorKeys: [...keys] }
    const found = new Map<string, BrokerView>()
    try {
      const connection = this.#connection(broker, 'lookups')
      const { coordinators } = await connection.send(call(apis.findCoordinator, 4, request))
      for (const { key, nodeId } of coordinators) {
        const coordinator = this.#brokers.find((candidate) => candidate.nodeId === nodeId)
        if (coordinator !== undefined) found.set(key, coordinator)
      }
    } catch (error) {
      if (!isDisconnect(error)) throw error
    }
    return found
  }

  /** Retries for up to `retryMs`, and returns the last error of each key that did not succeed. */
  async trySend(requests: KeyedRequests, retryMs: number): Promise<Map<string, KafkaError>> {
    const startMs = performance.now()
    const errors = new Map<string, KafkaError>()
    for (let { keys } = requests; ;) {
      await this.#sendOnce({ ...requests, keys }, errors)
      keys = [...errors].flatMap(([key, { retriable }]) => (retriable ? key : []))
      const elapsedMs = performance.now() - startMs
      if (keys.length === 0 || elapsedMs > retryMs) return errors
      // The backoff adds at most a tenth to a measured outage.
      await sleep(Math.min(Math.max(minBackoffMs, elapsedMs / 10), maxBackoffMs))
    }
  }

  /** Waits out a failover. Rejects unless every request succeeds. */
  async send(operation: string, requests: KeyedRequests): Promise<void> {
    const [failed] = await this.trySend(requests, recoveryTimeoutMs)
    if (failed !== undefined) throw brokerError(failed[1], `${operation} ${failed[0]}`)
  }

  [Symbol.dispose](): void {
    this.#closing.abort()
    for (const connection of this.#connections.values()) connection[Symbol.dispose]()
  }

  async #sendOnce({ type, keys, send }: KeyedRequests, errors: Map<string, KafkaError>) {
    const coordinators = await this.find(type, keys)
    const keysPerWrite = Math.ceil(keys.length / writesPerCall)
    const sent: Promise<void>[] = []
    const record = (key: string, errorCode: number) => {
      if (errorCode === 0) errors.delete(key)
      else errors.set(key, kafkaErrorByCode(errorCode))
    }
    for (const [broker, own] of Map.groupBy(keys, (key) => coordinators.get(key))) {
      if (broker === undefined) {
        for (const key of own) errors.set(key, kafkaErrors.COORDINATOR_NOT_AVAILABLE)
        continue
      }
      for (let from = 0; from < own.length; from += keysPerWrite) {
        const connection = this.#connection(broker, this.#writes++ % connectionsPerBroker)
        for (const key of own.slice(from, from + keysPerWrite)) {
          sent.push(
            send(connection, key)
              .catch(errorCodeOf)
              .then((code) => record(key, code)),
          )
        }
      }
    }
    await Promise.all(sent)
  }

  #connection(broker: BrokerView, slot: number | 'lookups'): RequestConnection {
    this.#closing.signal.throwIfAborted()
    const name = `${broker.nodeId}/${slot}`
    let connection = this.#connections.get(name)
    if (connection === undefined || connection.isClosed) {
      connection = new RequestConnection(broker)
      this.#connections.set(name, connection)
    }
    return connection
  }
}

function errorCodeOf(error: unknown): number {
  if (isDisconnect(error)) return kafkaErrors.NETWORK_EXCEPTION.code
  throw error
}
