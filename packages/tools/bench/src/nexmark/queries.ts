/** Nexmark q0 to q3 and a windowed aggregate, each in SQL and in the Streams DSL. */
import type { StreamsBuilder } from '@naru/streams'

export interface Bid {
  readonly auction: number
  readonly bidder: number
  readonly price: number
  readonly dateTime: number
  readonly extra: string
}

export interface Auction {
  readonly id: number
  readonly itemName: string
  readonly category: number
  readonly reserve: number
}

export interface Person {
  readonly name: string
  readonly city: string
  readonly state: string
}

/** Bids are keyed by their auction, auctions by their seller, and persons by their id. */
export const declarations = `
  CREATE STREAM bid (
    k STRING KEY, auction BIGINT, bidder BIGINT, price BIGINT, dateTime BIGINT, extra STRING
  ) WITH (KAFKA_TOPIC = 'bid', VALUE_FORMAT = 'JSON');
  CREATE STREAM auction (seller STRING KEY, id BIGINT, itemName STRING, category INT, reserve BIGINT)
    WITH (KAFKA_TOPIC = 'auction', VALUE_FORMAT = 'JSON');
  CREATE TABLE person (id STRING PRIMARY KEY, name STRING, city STRING, state STRING)
    WITH (KAFKA_TOPIC = 'person', VALUE_FORMAT = 'JSON');`

export interface NexmarkQuery {
  /** The topic whose events are counted. */
  readonly input: 'bid' | 'auction'
  readonly kind: 'STREAM' | 'TABLE'
  readonly select: string
  build(builder: StreamsBuilder, output: string): void
}

const bids = (builder: StreamsBuilder) => builder.stream<string, Bid>('bid')
const states = ['OR', 'ID', 'CA']

export const queries: Readonly<Record<string, NexmarkQuery>> = {
  q0: {
    input: 'bid',
    kind: 'STREAM',
    select: 'SELECT * FROM bid',
    build: (builder, output) => bids(builder).to(output),
  },
  q1: {
    input: 'bid',
    kind: 'STREAM',
    select: 'SELECT k, auction, bidder, 0.908e0 * price AS price, dateTime, extra FROM bid',
    build: (builder, output) =>
      bids(builder)
        .mapValues((bid) => ({ ...bid, price: 0.908 * bid.price }))
        .to(output),
  },
  q2: {
    input: 'bid',
    kind: 'STREAM',
    select: 'SELECT k, auction, price FROM bid WHERE auction % 123 = 0',
    build: (builder, output) =>
      bids(builder)
        .filter((_key, { auction }) => auction % 123 === 0)
        .mapValues(({ auction, price }) => ({ auction, price }))
        .to(output),
  },
  q3: {
    input: 'auction',
    kind: 'STREAM',
    select: `SELECT seller, name, city, state, a.id FROM auction a JOIN person p ON a.seller = p.id
      WHERE category = 10 AND state IN ('OR', 'ID', 'CA')`,
    build: (builder, output) =>
      builder
        .stream<string, Auction>('auction')
        .filter((_seller, { category }) => category === 10)
        .join(builder.table<string, Person>('person'), ({ id }, person) => ({ ...person, id }))
        .filter((_seller, { state }) => states.includes(state))
        .to(output),
  },
  window: {
    input: 'bid',
    kind: 'TABLE',
    select: `SELECT k, COUNT(*) AS bids, MAX(price) AS highest FROM bid
      WINDOW TUMBLING (SIZE 60 SECONDS, GRACE PERIOD 0 SECONDS) GROUP BY k`,
    build: (builder, output) =>
      bids(builder)
        .groupByKey()
        .windowedBy({ type: 'tumbling', sizeMs: 60_000 })
        .aggregate(
          () => ({ bids: 0, highest: 0 }),
          (_key, { price }, { bids, highest }) => ({
            bids: bids + 1,
            highest: Math.max(highest, price),
          }),
          { immutableValues: true },
        )
        .toStream()
        .to(output),
  },
}
