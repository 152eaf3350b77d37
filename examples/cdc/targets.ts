/** Reads back what the sinks wrote. */
import {
  CreateBucketCommand,
  GetObjectCommand,
  paginateListObjectsV2,
  S3,
} from '@aws-sdk/client-s3'
import { waitFor } from '../support/example.ts'
import { bucket, topic } from './connectors.ts'
import type { Servers } from './servers.ts'

export interface Row {
  readonly id: number
  readonly origin: string
  readonly destination: string
  readonly delay: number | null
}

export type Table = Map<number, Row>

interface Change {
  readonly before: Row | null
  readonly after: Row | null
}

const slowly = { intervalMs: 500 }

export class Targets {
  readonly #search: string
  readonly #s3: S3

  constructor({ fromHost, s3Credentials: credentials }: Servers) {
    this.#search = fromHost.opensearch
    this.#s3 = new S3({
      endpoint: fromHost.s3,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials,
    })
  }

  /** Waits for both servers, and creates the bucket. */
  async prepare(): Promise<void> {
    const succeeds = (call: Promise<unknown>) => call.then(Boolean, () => false)
    const create = new CreateBucketCommand({ Bucket: bucket })
    await waitFor('S3', () => succeeds(this.#s3.send(create)), slowly)
    await waitFor('OpenSearch', () => succeeds(fetch(this.#search).then(({ ok }) => ok)), slowly)
  }

  /**
   * Reads the existing documents among `ids`. Unlike a search, this needs no refresh of the index.
   */
  async readIndex(ids: readonly number[]): Promise<Table> {
    const response = await fetch(`${this.#search}/${topic}/_mget`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ids }),
    })
    const { docs } = (await response.json()) as { docs: { _source?: Row }[] }
    return new Map(docs.flatMap(({ _source: row }) => (row ? [[row.id, row]] : [])))
  }

  /** The table that results from replaying the archive. File names sort by partition and offset. */
  async replayArchive(): Promise<Table> {
    const table: Table = new Map()
    const listing = { Bucket: bucket, Prefix: `topics/${topic}/` }
    for await (const { Contents = [] } of paginateListObjectsV2({ client: this.#s3 }, listing)) {
      for (const { Key } of Contents) {
        const { Body } = await this.#s3.send(new GetObjectCommand({ Bucket: bucket, Key }))
        for (const line of (await Body?.transformToString())?.trimEnd().split('\n') ?? []) {
          const { before, after }: Change = JSON.parse(line)
          if (after !== null) table.set(after.id, after)
          else if (before !== null) table.delete(before.id)
        }
      }
    }
    return table
  }
}
