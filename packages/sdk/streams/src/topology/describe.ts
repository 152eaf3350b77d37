import { type Graph, storesOf, subtopologiesOf, type TopologyNode, topicsOf } from './graph.ts'

function headingOf(node: TopologyNode): string {
  switch (node.kind) {
    case 'source':
      return `Source: ${node.name} (topics: [${node.topics.join(', ')}])`
    case 'processor':
      return `Processor: ${node.name} (stores: [${node.stores.join(', ')}])`
    case 'sink':
      return `Sink: ${node.name} (topic: ${typeof node.topic === 'string' ? node.topic : '<dynamic>'})`
  }
}

/** Follows the layout of Java's `TopologyDescription`. */
export function describeAsText(graph: Graph): string {
  const lines = ['Topologies:']
  for (const [id, nodes] of subtopologiesOf(graph).entries()) {
    lines.push(`  Sub-topology: ${id}`)
    for (const node of nodes) {
      const children = nodes.flatMap(({ name, parents }) =>
        parents.some((parent) => parent === node.name) ? name : [],
      )
      lines.push(`    ${headingOf(node)}`)
      if (node.kind !== 'sink') lines.push(`      --> ${children.join(', ') || 'none'}`)
      if (node.kind !== 'source') lines.push(`      <-- ${node.parents.join(', ')}`)
    }
  }
  for (const [store, topic] of graph.globalTopics)
    lines.push(`  Global store: ${store} (topic: ${topic})`)
  return lines.join('\n')
}

export function describeAsMermaid(graph: Graph): string {
  const lines = ['flowchart TD']
  const ids = new Map<string, string>()
  const declare = (shape: string): string => {
    if (!ids.has(shape)) {
      lines.push(`  n${ids.size}${shape}`)
      ids.set(shape, `n${ids.size}`)
    }
    return ids.get(shape) as string
  }
  const nodeId = (name: string) => declare(`("${name}")`)
  const topicId = (name: string) => declare(`[/"${name}"/]`)
  const storeId = (name: string) => declare(`[("${name}")]`)
  for (const [id, nodes] of subtopologiesOf(graph).entries()) {
    lines.push(`  subgraph s${id} ["Sub-topology ${id}"]`)
    for (const { name } of nodes) nodeId(name)
    lines.push('  end')
  }
  for (const node of graph.nodes.values()) {
    const id = nodeId(node.name)
    for (const topic of topicsOf(node)) lines.push(`  ${topicId(topic)} --> ${id}`)
    for (const parent of node.parents) lines.push(`  ${nodeId(parent)} --> ${id}`)
    for (const store of storesOf(node)) lines.push(`  ${id} -.- ${storeId(store)}`)
    if (node.kind === 'sink' && typeof node.topic === 'string') {
      lines.push(`  ${id} --> ${topicId(node.topic)}`)
    }
  }
  for (const [store, topic] of graph.globalTopics)
    lines.push(`  ${topicId(topic)} --> ${storeId(store)}`)
  return lines.join('\n')
}
