import { type Catalog, upstreamOf } from '@naru/sql'

/** The simulator's option `upstreamOf` for the queries of a catalog, as a server derives it. */
export function simulatedUpstreamOf(catalog: Catalog) {
  const queries = [...catalog.queries.values()]
  const applicationIdOf = (id: string) => `test${queries.findIndex((it) => it.id === id) || ''}`
  return (index: number) => {
    const upstream = upstreamOf(catalog, queries[index]!, applicationIdOf)
    return (topic: string) => upstream.find((it) => it.topic === topic)?.applications ?? []
  }
}
