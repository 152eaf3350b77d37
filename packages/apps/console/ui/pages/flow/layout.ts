/** Places a graph from left to right. The page loads this module, and with it dagre, on demand. */
import {
  type EdgeLabel,
  Graph,
  type GraphLabel,
  layout,
  type NodeLabel,
  type Point,
} from '@dagrejs/dagre'

/** All that a layout depends on. */
export interface Shape {
  readonly nodes: readonly { readonly id: string; readonly width: number }[]
  readonly edges: readonly {
    readonly from: string
    readonly to: string
    readonly hasLabel: boolean
  }[]
}

export interface Size {
  readonly width: number
  readonly height: number
}

export type Box = Point & Size

export interface Drawing extends Size {
  /** By id, in reading order. */
  readonly boxes: ReadonlyMap<string, Box>
  /** In the order of the shape's edges. `path` is SVG path data. */
  readonly routes: readonly { readonly path: string; readonly label: Point }[]
}

const nodeHeight = 52
/** A label is right of the middle of its slot, which leaves room for the edges to fan out. */
const labelSlot = { width: 100, height: 20 }
const label = { width: 60, shift: 6 }
const pipelineGap = { x: 56, y: 40 }
/** The proportions of the canvas in a typical window. */
const aspectRatio = 1.7
/** Many small pipelines then need scrolling in only one direction. */
const maxRowWidth = 1600

type Placed = Graph<GraphLabel, NodeLabel, EdgeLabel>

export function draw(shape: Shape): Drawing {
  const pipelines = pipelinesOf(shape).sort((a, b) => b.nodeCount() - a.nodeCount())
  for (const pipeline of pipelines) layout(pipeline, { useDynamic: false })
  const { origins, ...size } = pack(pipelines.map((pipeline) => pipeline.graph() as Size))
  const boxes = new Map<string, Box>()
  const routes: Drawing['routes'][number][] = []
  for (const [index, pipeline] of pipelines.entries()) {
    const origin = origins[index] as Point
    const moved = ({ x = 0, y = 0 }: Partial<Point>) => ({ x: x + origin.x, y: y + origin.y })
    const nodes = pipeline
      .nodes()
      .map((id) => ({ id, ...pipeline.node(id), ...moved(pipeline.node(id)) }))
    // The nodes of a column get the same width, so that no edge cuts the corner of a neighbor.
    const columns = new Map<number, number>()
    for (const { x, width } of nodes) columns.set(x, Math.max(width, columns.get(x) ?? 0))
    for (const { id, x, y, height } of nodes.sort((a, b) => a.x - b.x || a.y - b.y)) {
      const width = columns.get(x) as number
      boxes.set(id, { x: x - width / 2, y: y - height / 2, width, height })
    }
    const labeled = pipeline
      .edges()
      .map((edge) => pipeline.edge(edge))
      .filter(({ width }) => width)
    const slots = new Set(labeled.map(({ x }) => x))
    const bend = ({ x = 0, y = 0 }: Partial<Point>) =>
      moved({ x: slots.has(x) ? x + label.shift : x, y })
    for (const route of labeled) columns.set(bend(route).x, label.width)
    for (const edge of pipeline.edges()) {
      const route = pipeline.edge(edge)
      const bends = (route.points ?? []).slice(1, -1)
      const points = [pipeline.node(edge.v), ...bends, pipeline.node(edge.w)].map(bend)
      routes[route['index'] as number] = { path: pathThrough(points, columns), label: bend(route) }
    }
  }
  return { ...size, boxes, routes }
}

/** The connected components. Together, dagre would stack them in one tall strip. */
function pipelinesOf({ nodes, edges }: Shape): Placed[] {
  const members = new Map(nodes.map(({ id }) => [id, [id]]))
  for (const { from, to } of edges) {
    const joined = [...new Set([from, to].flatMap((id) => members.get(id) ?? []))]
    for (const id of joined) members.set(id, joined)
  }
  return [...Map.groupBy(nodes, ({ id }) => members.get(id)).values()].map((own) => {
    const graph: Placed = new Graph()
    graph.setGraph({ rankdir: 'LR', ranksep: 48, nodesep: 34, edgesep: 14 })
    for (const { id, width } of own) graph.setNode(id, { width, height: nodeHeight })
    for (const [index, { from, to, hasLabel }] of edges.entries()) {
      if (graph.hasNode(from))
        graph.setEdge(from, to, { index, labelpos: 'c', ...(hasLabel && labelSlot) })
    }
    return graph
  })
}

/** Fills rows, which are as long as the widest item, or as the proportions of the canvas ask. */
function pack(items: readonly Size[]): Size & { origins: Point[] } {
  const areas = items.map(({ width, height }) => (width + pipelineGap.x) * (height + pipelineGap.y))
  const area = areas.reduce((a, b) => a + b, 0)
  const preferred = Math.min(maxRowWidth, Math.sqrt(area * aspectRatio))
  const rowWidth = Math.max(preferred, ...items.map(({ width }) => width))
  const extent = { width: 0, height: 0 }
  let next = { x: 0, y: 0 }
  const origins = items.map(({ width, height }) => {
    if (next.x + width > rowWidth) next = { x: 0, y: extent.height + pipelineGap.y }
    const origin = next
    next = { x: origin.x + width + pipelineGap.x, y: origin.y }
    extent.width = Math.max(extent.width, origin.x + width)
    extent.height = Math.max(extent.height, origin.y + height)
    return origin
  })
  return { ...extent, origins }
}

/** Runs level through each column, and curves between them. The ends are nodes' centers. */
function pathThrough(points: readonly Point[], columns: ReadonlyMap<number, number>): string {
  const segments = points.slice(1).map((to, index) => {
    const from = points[index] as Point
    const inset = ({ x }: Point) => (Math.sign(to.x - from.x) * (columns.get(x) ?? 0)) / 2
    const [start, end] = [from.x + inset(from), to.x - inset(to)]
    // The arrowhead needs a level end.
    const level = index === points.length - 2 ? end - Math.sign(end - start) * 7 : end
    const middle = (start + level) / 2
    const curve = `C${middle} ${from.y} ${middle} ${to.y} ${level} ${to.y}`
    return `${index === 0 ? 'M' : 'L'}${start} ${from.y}${curve}H${end}`
  })
  return segments.join('')
}
