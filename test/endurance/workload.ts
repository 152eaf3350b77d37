/** What the workloads of an endurance run have in common. */
import type { Client, ProducerOptions, SslOptions } from '@naru/client'
import type { Deployment } from './deployment.ts'
import { type Guarantee, idAt, keyOf, type Ledger } from './ledger.ts'

/** A path from a writer of numbered records to their reader. */
export interface Workload {
  readonly name: string
  readonly guarantee: Guarantee
  /** Default: 10 records every second. */
  readonly pace?: { readonly records: number; readonly intervalMs: number }
  /** Called again with the same ids after a failure. */
  write(ids: readonly number[]): Promise<unknown>
  /** Passes what arrives to the ledger. Called again a second after it settles. */
  read(ledger: Ledger, signal: AbortSignal): Promise<unknown>
  /** Runs an application between the writer and the reader. Called like `read`. */
  serve?(ledger: Ledger, signal: AbortSignal): Promise<unknown>
}

export interface Environment extends Deployment {
  /** The administrator's client, with default options. */
  readonly client: Client
  readonly resources: AsyncDisposableStack
}

/** The administrator's login, for clients other than Naru's. */
export function loginOf({ security }: Deployment) {
  const { username, password } = security.sasl as { username: string; password: string }
  const authorization = `Basic ${btoa(`${username}:${password}`)}`
  return { username, password, authorization, ca: String((security.ssl as SslOptions).ca) }
}

/** The value is the id, padded to `size` bytes with spaces, which `Number` ignores. */
export function recordOf(id: number, size = 0) {
  return { key: String(keyOf(id)), value: String(id).padEnd(size) }
}

export const defaultPartitions = 3

export interface TopicOptions {
  readonly partitions?: number
  /** The brokers of a single partition, instead of `partitions`. */
  readonly replicas?: readonly number[]
  readonly configs?: Record<string, string>
  readonly recordBytes?: number
  readonly compression?: ProducerOptions['compression']
}

/** Creates a topic, and returns a workload's `write` and `read` for it. */
export async function createTopic(client: Client, name: string, options: TopicOptions = {}) {
  const {
    partitions = defaultPartitions,
    replicas,
    configs = {},
    recordBytes,
    compression = 'none',
  } = options
  const layout = replicas ? { assignments: [{ partition: 0, replicas }] } : { partitions }
  await client.admin.createTopic(name, { ...layout, configs })
  const producer = client.producer({ compression })
  return {
    write: (ids: readonly number[]) =>
      producer.sendAll(ids.map((id) => ({ topic: name, ...recordOf(id, recordBytes) }))),
    read: follow(client, name),
  }
}

/** Returns a workload's `read` for a topic of ids. */
export function follow(client: Client, topic: string): Workload['read'] {
  return async (ledger, signal) => {
    for await (const { value } of client.consume(topic, { from: 'earliest', signal }))
      ledger.deliver(Number(value))
  }
}

/** Returns a workload's `read` for a topic with the number of records of each key. */
export function followCounts(client: Client, topic: string): Workload['read'] {
  return async (ledger, signal) => {
    for await (const { key, value } of client.consume(topic, { from: 'earliest', signal }))
      ledger.advanceTo(idAt(Number(key), Number(value)))
  }
}
