/** Returns a cycle, as `a -> b -> a`, for each back edge of a directed graph. */
export function findCycles(graph: ReadonlyMap<string, readonly string[]>): string[] {
  const visited = new Set<string>()
  const visit = (node: string, path: readonly string[]): string[] => {
    if (path.includes(node)) return [[...path.slice(path.indexOf(node)), node].join(' -> ')]
    if (visited.has(node)) return []
    visited.add(node)
    return (graph.get(node) ?? []).flatMap((next) => visit(next, [...path, node]))
  }
  return [...graph.keys()].flatMap((node) => visit(node, []))
}
