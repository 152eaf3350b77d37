import { useEffect, useMemo, useState } from 'preact/hooks'
import type { FlowEdge, FlowNode, FlowView } from '../../../src/flow-types.ts'
import { Loaded, toneOf } from '../../components/status.tsx'
import { ApiError } from '../../lib/api.ts'
import { formatList } from '../../lib/format.ts'
import type { Query } from '../../lib/query.ts'
import type { Drawing, Shape } from './layout.ts'
import { lagText, NodeLinks, titleOf, widthOf } from './nodes.tsx'
import { Viewport } from './viewport.tsx'

interface Props {
  view: FlowView
  focusHref: (id: string) => string
}

type Nodes = ReadonlyMap<string, FlowNode>
type Draw = (shape: Shape) => Drawing

export function Diagram(props: Props) {
  const [library, setLibrary] = useState<Query<Draw>>({ data: undefined, error: undefined })
  useEffect(() => {
    const error = new ApiError(0, 'Cannot load a part of this page. Reload it.')
    import('./layout.ts').then(
      ({ draw }) => setLibrary({ data: draw, error: undefined }),
      () => setLibrary({ data: undefined, error }),
    )
  }, [])
  return <Loaded query={library}>{(draw) => <Graph {...props} draw={draw} />}</Loaded>
}

/** Lays the graph out again only when a node or an edge has come or gone. */
function useDrawing({ nodes, edges }: FlowView, draw: Draw): Drawing {
  const links = edges.map(({ from, to, lag }) => ({ from, to, hasLabel: lag !== undefined }))
  const key = JSON.stringify([nodes.map(({ id }) => id), links])
  const shape = () => ({
    nodes: nodes.map((node) => ({ id: node.id, width: widthOf(node) })),
    edges: links,
  })
  return useMemo(() => draw(shape()), [key])
}

function Graph({ view, focusHref, draw }: Props & { draw: Draw }) {
  const drawing = useDrawing(view, draw)
  const [pointed, point] = useState('')
  const nodes: Nodes = new Map(view.nodes.map((node) => [node.id, node]))
  return (
    <Viewport size={drawing}>
      <Edges edges={view.edges} nodes={nodes} drawing={drawing} pointed={pointed} />
      <ul aria-label="Nodes">
        {[...drawing.boxes].map(([id, { x: left, y: top, width, height }]) => {
          const node = nodes.get(id) as FlowNode
          const isFailed = toneOf(node.state ?? '') === 'bad'
          return (
            <li
              key={id}
              class={`flow-node ${node.role}${isFailed ? ' failed' : ''}`}
              aria-current={view.marked.includes(id)}
              style={{
                left: `${left}px`,
                top: `${top}px`,
                width: `${width}px`,
                height: `${height}px`,
              }}
              onPointerEnter={() => point(id)}
              onPointerLeave={() => point('')}
              onFocusIn={() => point(id)}
              onFocusOut={() => point('')}
            >
              <NodeLinks
                node={node}
                focusHref={focusHref(id)}
                description={describe(id, view.edges, nodes)}
              />
            </li>
          )
        })}
      </ul>
    </Viewport>
  )
}

/** The edges of a node in words, for those who cannot see the drawing. */
function describe(id: string, edges: readonly FlowEdge[], nodes: Nodes): string {
  const sentence = (word: string, own: 'from' | 'to', other: 'from' | 'to') => {
    const names = edges
      .filter((edge) => edge[own] === id)
      .map((edge) => {
        const lag = lagText(edge, nodes.get(edge.to))?.replace('?', 'unknown')
        return `${titleOf(nodes.get(edge[other]) as FlowNode)}${lag ? ` (${lag})` : ''}`
      })
    return names.length === 0 ? [] : `${word} ${formatList(names, 10)}.`
  }
  return [sentence('From', 'to', 'from'), sentence('To', 'from', 'to')].flat().join(' ')
}

/** `moving`: the topic is being written, and the other end is running. `stalled`: records wait. */
function activityOf({ from, to, lag }: FlowEdge, nodes: Nodes): string {
  const ends = [nodes.get(from), nodes.get(to)]
  const isRunning = toneOf(ends.find((node) => node?.rate === undefined)?.state ?? '') === 'good'
  if (!isRunning) return lag?.value ? 'stalled' : 'idle'
  return ends.some((node) => node?.rate?.value) ? 'moving' : 'idle'
}

function Edges(props: {
  edges: readonly FlowEdge[]
  nodes: Nodes
  drawing: Drawing
  pointed: string
}) {
  const { edges, nodes, drawing, pointed } = props
  const drawn = edges.map((edge, index) => {
    const isPointed = edge.from === pointed || edge.to === pointed
    const variants = [edge.isDeadLetters && 'dashed', isPointed && 'pointed'].filter(Boolean)
    return {
      ...(drawing.routes[index] as Drawing['routes'][number]),
      key: `${edge.from} ${edge.to}`,
      variant: [activityOf(edge, nodes), ...variants].join(' '),
      text: lagText(edge, nodes.get(edge.to)),
    }
  })
  return (
    <div aria-hidden="true">
      <svg class="flow-edges" width={drawing.width} height={drawing.height} aria-hidden="true">
        {['idle', 'moving', 'stalled'].map((activity) => (
          <marker
            key={activity}
            id={`arrow-${activity}`}
            class={activity}
            viewBox="-8 -4 8 8"
            markerUnits="userSpaceOnUse"
            markerWidth="8"
            markerHeight="8"
            orient="auto"
          >
            <path d="M-8-4L0 0L-8 4z" />
          </marker>
        ))}
        {drawn.map(({ key, path, variant }) => (
          <path
            key={key}
            d={path}
            class={variant}
            marker-end={`url(#arrow-${variant.split(' ')[0]})`}
          />
        ))}
      </svg>
      {drawn.map(
        ({ key, label, variant, text }) =>
          text && (
            <span
              key={key}
              class={`flow-lag ${variant}`}
              style={{ left: `${label.x}px`, top: `${label.y}px` }}
            >
              {text}
            </span>
          ),
      )}
    </div>
  )
}
