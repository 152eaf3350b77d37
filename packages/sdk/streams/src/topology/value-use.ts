/** Finds out what a sub-topology does with the values of a source, to spare it their conversion. */
import { serdes } from '@naru/client'
import type { SourceNode, TopologyNode } from './graph.ts'

/** Values are not looked at, only passed on to a repartition topic, or given to user code. */
const uses = ['ignored', 'forwarded', 'read'] as const

export type ValueUse = (typeof uses)[number]

const parseJson = serdes.json().deserialize

export function valueUseOf(source: SourceNode, nodes: readonly TopologyNode[]): ValueUse {
  // Another serde may depend on the topic, so that the next task could not read the same bytes.
  const isPortable = source.valueSerde.deserialize === parseJson
  function useBy(node: TopologyNode): ValueUse {
    if (node.kind === 'processor') {
      const { valueUse = 'read' } = node.timing
      return valueUse === 'forwarded' ? useAfter(node) : valueUse
    }
    const isShuffle = node.kind === 'sink' && node.isRepartition && node.partitioner === undefined
    const isSame = Object.is(node.valueSerde, source.valueSerde)
    return isShuffle && isPortable && isSame ? 'forwarded' : 'read'
  }
  function useAfter({ name }: TopologyNode): ValueUse {
    const found = nodes.filter(({ parents }) => parents.some((it) => it === name)).map(useBy)
    return uses.findLast((use) => found.includes(use)) ?? 'ignored'
  }
  return source.timestampExtractor === undefined ? useAfter(source) : 'read'
}
