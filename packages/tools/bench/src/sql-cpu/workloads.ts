/** Queries that Naru and Flink both accept, and their input. */

export interface Table {
  /** Besides the event time `ts`, and the record's key, which only Naru declares, as `k`. */
  readonly columns: string
  /** The event time between two rows. */
  readonly intervalMs: number
  keyAt?(index: number): string
  rowAt(index: number): object
}

export interface Workload {
  readonly tables: readonly (keyof typeof tables)[]
  readonly partitions: number
  /** The event time of one round. */
  readonly roundMs: number
  /** The key columns of a result that is updated. */
  readonly key?: string
  /** Whether Naru requires a bound on the state. */
  readonly needsTtl?: boolean
  readonly select: string
}

/** Maps consecutive indexes to unrelated numbers below `bound`. */
const scatter = (index: number, bound: number) => (Math.imul(index, 0x9e3779b1) >>> 8) % bound
const states = ['AZ', 'CA', 'ID', 'OR', 'WA', 'WY']

/** As in Nexmark, a second has 200 persons, 600 auctions and 9,200 bids, which favor hot ones. */
export const tables = {
  orders: {
    columns: 'id BIGINT, product STRING, quantity INT, price DOUBLE, note STRING',
    intervalMs: 1,
    keyAt: (index) => `customer-${scatter(index, 1000)}`,
    rowAt: (id) => ({
      id,
      product: `product-${id % 500}`,
      quantity: 1 + (id % 7),
      price: scatter(id, 9973) / 100,
      note: 'x'.repeat(32),
    }),
  },
  person: {
    columns: 'id BIGINT, name STRING, city STRING, region STRING, extra STRING',
    intervalMs: 5,
    rowAt: (id) => ({
      id,
      name: `Person ${id}`,
      city: `City ${id % 10}`,
      region: states[scatter(id, states.length)],
      extra: 'x'.repeat(120),
    }),
  },
  auction: {
    columns: 'id BIGINT, item STRING, seller BIGINT, category INT, extra STRING',
    intervalMs: 5 / 3,
    rowAt: (id) => ({
      id,
      item: `Item ${id}`,
      seller: id % 4 > 0 ? Math.floor(id / 300) * 100 : Math.floor(id / 3) - scatter(id, 1000),
      category: 10 + (id % 5),
      extra: 'x'.repeat(400),
    }),
  },
  bid: {
    columns: 'auction BIGINT, bidder BIGINT, price BIGINT, extra STRING',
    intervalMs: 5 / 46,
    rowAt(index) {
      const latest = Math.floor((index * 3) / 46)
      return {
        auction: latest - (index % 2 === 0 ? latest % 100 : scatter(index, 100)),
        bidder: scatter(index, 997),
        price: scatter(index, 2_000_000),
        extra: 'x'.repeat(64),
      }
    },
  },
} satisfies Record<string, Table>

function windows(kind: 'TUMBLE' | 'HOP', table: string, ...seconds: number[]): string {
  const intervals = seconds.map((count) => `INTERVAL '${count}' SECOND`)
  return `TABLE(${kind}(TABLE ${table}, DESCRIPTOR(ts), ${intervals}))`
}

const grouped = (keys: string, from: string, aggregates = '') =>
  `SELECT ${keys}, window_start AS opened, window_end AS closed ${aggregates}
    FROM ${from} GROUP BY ${keys}, window_start, window_end`

const orders = { tables: ['orders'], partitions: 4, roundMs: 300_000 } as const
const bids = { tables: ['bid'], partitions: 1, roundMs: 20_000 } as const
const sellers = { tables: ['person', 'auction'], partitions: 1, roundMs: 200_000 } as const
const totals = ', COUNT(*) AS n, SUM(price) AS total'
const bidCounts = grouped('auction', windows('HOP', 'bid', 2, 10), ', COUNT(*) AS n')

/** The numbered queries compute what those of Nexmark do. */
export const workloads: Readonly<Record<string, Workload>> = {
  projection: { ...orders, select: 'SELECT k, id, product, price * quantity AS total FROM orders' },
  tumbling: { ...orders, select: grouped('k', windows('TUMBLE', 'orders', 60), totals) },
  hopping: { ...orders, select: grouped('k', windows('HOP', 'orders', 20, 60), totals) },
  latest: {
    ...orders,
    key: 'k',
    select: 'SELECT k, LATEST_BY_OFFSET(product) AS product FROM orders GROUP BY k',
  },
  q1: { ...bids, select: 'SELECT auction, bidder, 0.908 * price AS euros, ts, extra FROM bid' },
  q3: {
    needsTtl: true,
    ...sellers,
    select: `SELECT p.name, p.city, p.region, a.id FROM auction a JOIN person p ON a.seller = p.id
      WHERE a.category = 10 AND p.region IN ('OR', 'ID', 'CA')`,
  },
  q5: {
    ...bids,
    select: `SELECT b.auction, b.n FROM (${bidCounts}) b JOIN (
        SELECT opened, closed, MAX(n) AS most FROM (${bidCounts}) c GROUP BY opened, closed
      ) m ON b.opened = m.opened AND b.closed = m.closed AND b.n >= m.most`,
  },
  q8: {
    ...sellers,
    select: `SELECT p.id, p.name, p.opened
      FROM (${grouped('id, name', windows('TUMBLE', 'person', 10))}) p
      JOIN (${grouped('seller', windows('TUMBLE', 'auction', 10))}) a
      ON p.id = a.seller AND p.opened = a.opened AND p.closed = a.closed`,
  },
  q17: {
    ...bids,
    key: 'auction,bid_day',
    select: `SELECT auction, DATE_FORMAT(ts, 'yyyy-MM-dd') AS bid_day, COUNT(*) AS n,
        COUNT(*) FILTER (WHERE price < 10000) AS cheap,
        COUNT(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS medium,
        COUNT(*) FILTER (WHERE price >= 1000000) AS expensive,
        MIN(price) AS lowest, MAX(price) AS highest, AVG(price) AS mean, SUM(price) AS total
      FROM bid GROUP BY auction, DATE_FORMAT(ts, 'yyyy-MM-dd')`,
  },
}
