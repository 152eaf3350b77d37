import type { FlowEdge, FlowNode, NodeRole } from '../../../src/flow-types.ts'
import { Icon, type IconName } from '../../components/icon.tsx'
import { toneOf } from '../../components/status.tsx'
import { path } from '../../lib/api.ts'
import { formatCompact, formatMeasure, formatName, perSecond, plural } from '../../lib/format.ts'

interface Appearance {
  readonly label: string
  readonly icon: IconName
  readonly page: (name: string) => string
}

const topicPage = (name: string) => path`#/topics/${name}`
const connectorPage = (name: string) => path`#/connectors?connector=${name}`
const groupPage = (name: string) => path`#/groups/${name}`
const queryPage = (name: string) => path`#/sql?sql=${`EXPLAIN \`${name}\`;`}`

const appearances: Readonly<Record<Exclude<NodeRole, 'bundle'>, Appearance>> = {
  topic: { label: 'Topic', icon: 'topics', page: topicPage },
  'dead-letters': { label: 'Dead letters', icon: 'warning', page: topicPage },
  source: { label: 'Source', icon: 'connectors', page: connectorPage },
  sink: { label: 'Sink', icon: 'connectors', page: connectorPage },
  query: { label: 'Query', icon: 'sql', page: queryPage },
  mirror: { label: 'Mirror', icon: 'mirrors', page: () => '#/mirrors' },
  consumers: { label: 'Group', icon: 'groups', page: groupPage },
  streams: { label: 'Streams', icon: 'bolt', page: groupPage },
  queue: { label: 'Queue', icon: 'queues', page: (name) => path`#/queues/${name}` },
}

export function titleOf({ name, topics }: FlowNode): string {
  return topics === undefined ? name : plural(topics, 'topic')
}

let context: CanvasRenderingContext2D | undefined

/** In pixels. It depends on the name alone, so that a new rate or state moves nothing. */
export function widthOf({ name, role }: FlowNode): number {
  context ??= document.createElement('canvas').getContext('2d') as CanvasRenderingContext2D
  context.font = `600 13px ${getComputedStyle(document.body).fontFamily}`
  const minimum = role === 'dead-letters' || role === 'bundle' ? 184 : 168
  return Math.min(280, Math.max(minimum, Math.ceil(context.measureText(name).width) + 62))
}

/** Such as `lag 1.2K`. `reader` is the node at the edge's end. */
export function lagText({ lag }: FlowEdge, reader: FlowNode | undefined): string | undefined {
  if (lag === undefined) return undefined
  const value = lag === null ? '?' : formatMeasure(lag, formatCompact)
  return `${reader?.role === 'queue' ? 'unfinished' : 'lag'} ${value}`
}

function Detail({ node: { role, name, rate, state } }: { node: FlowNode }) {
  const label = role === 'bundle' ? `${name}, …` : appearances[role].label
  const speed = rate ? formatMeasure(rate, perSecond(formatCompact)) : rate === null && '?/s'
  return (
    <small>
      <span>{label}</span>{' '}
      {state === undefined ? (
        <span class={rate?.value ? 'rate active' : 'rate'}>{speed}</span>
      ) : (
        <span class={`status ${toneOf(state)}`}>{formatName(state)}</span>
      )}
    </small>
  )
}

/** A link to the node's page, and one that focuses on it. A bundle has only the latter. */
export function NodeLinks(props: { node: FlowNode; focusHref: string; description: string }) {
  const { node, focusHref, description } = props
  const appearance = node.role === 'bundle' ? undefined : appearances[node.role]
  return (
    <>
      <a
        href={appearance?.page(node.name) ?? focusHref}
        title={titleOf(node)}
        aria-description={description}
        draggable={false}
      >
        <Icon name={appearance?.icon ?? 'topics'} />
        <strong>{titleOf(node)}</strong> <Detail node={node} />
      </a>
      {appearance && (
        <a
          class="button small icon-only"
          href={focusHref}
          aria-label={`Focus on ${node.name}`}
          title="Show only its upstream and downstream"
        >
          <Icon name="focus" />
        </a>
      )}
    </>
  )
}
