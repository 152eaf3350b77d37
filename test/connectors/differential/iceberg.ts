/** Iceberg tables, as PyIceberg reads and changes them. */
import { type Lake, startLake } from '../lake.ts'
import type { Store } from './store.ts'

export async function startIceberg() {
  const lake = await startLake()
  let namespaces = 0
  return { ...lake, createStore: () => icebergStore(lake, `copy${++namespaces}`) }
}

function icebergStore({ config, pyiceberg }: Lake, namespace: string): Store {
  return {
    name: 'iceberg',
    sinkConfig: (ids) => ({
      ...config,
      'connector.class': 'IcebergSink',
      'iceberg.tables': ids.map((id) => `${namespace}.${id}`).join(','),
      'iceberg.tables.route-field': 'source.table',
      ...Object.fromEntries(
        ids.map((id) => [`iceberg.table.${namespace}.${id}.route-regex`, `.*${id}.*`]),
      ),
      'iceberg.tables.upsert-mode-enabled': 'true',
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.tables.evolve-schema-enabled': 'true',
      // With many tables, a commit every second would leave the worker no time for the sources.
      'iceberg.control.commit.interval-ms': String(Math.max(1000, 300 * (ids.length - 10))),
    }),
    async read(table) {
      const found = await pyiceberg('read_text', `${namespace}.${table}`)
      if (found === null) return undefined
      return { ...found, rows: found.rows.map((pairs: [string, string][]) => new Map(pairs)) }
    },
    edit: (table, edits, key) => pyiceberg('edit', `${namespace}.${table}`, edits, key),
    async [Symbol.asyncDispose]() {},
  }
}
