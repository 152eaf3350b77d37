/** The result of `applications`. */
import { table, type View } from '@naru/cli-kit'
import { formatSummary, markdownTable, ratioOf } from '../compare/report.ts'
import type { Measurement } from '../compare/rows.ts'
import { type Summary, summarize, type Verdict, verdictOf } from '../compare/statistics.ts'

/** One metric of one row on one cluster. */
export interface Figure {
  readonly row: string
  readonly metric: string
  readonly unit: string
  readonly cluster: string
  /** Undefined if the row was skipped, or the metric needs broker processes that are unknown. */
  readonly summary: Summary | undefined
  readonly ratio: number | undefined
  readonly verdict: Verdict | undefined
  /** Why the cluster could not run the row. */
  readonly skipped: string | undefined
}

export const figureView: View<Figure> = {
  kind: 'ApplicationFigure',
  name: ({ row, metric, cluster }) => `${row}/${metric}/${cluster}`,
  fields: [
    { name: 'row', type: 'string', value: ({ row }) => row },
    { name: 'metric', type: 'string', value: ({ metric }) => metric },
    { name: 'unit', type: 'string', value: ({ unit }) => unit },
    { name: 'cluster', type: 'string', value: ({ cluster }) => cluster },
    { name: 'median', type: 'double', value: ({ summary }) => summary?.median },
    { name: 'min', type: 'double', value: ({ summary }) => summary?.min },
    { name: 'max', type: 'double', value: ({ summary }) => summary?.max },
    { name: 'rounds', type: 'double[]', in: 'json', value: ({ summary }) => summary?.samples },
    { name: 'ratio', type: 'double: this cluster / the first', value: ({ ratio }) => ratio },
    {
      name: 'verdict',
      type: 'string: better, worse, within spread or too few rounds',
      value: ({ verdict }) => verdict,
    },
    { name: 'skipped', type: 'string: the reason', value: ({ skipped }) => skipped },
  ],
}

/** Returns a figure for every cluster and every metric that was measured on any of them. */
export function figuresOf<Side extends { readonly target: { readonly name: string } }>(
  measurements: readonly Measurement<Side>[],
  clusters: readonly Side[],
  obstacleTo: (row: string, cluster: Side) => string | undefined,
): Figure[] {
  const groups = Map.groupBy(measurements, ({ row, name }) => `${row}/${name}`)
  return [...groups.values()].flatMap((group) => {
    const { row, name: metric, unit, better } = group[0] as Measurement<Side>
    const summaries = clusters.map((cluster) =>
      summarize(group.filter(({ side }) => side === cluster).flatMap(({ value }) => value ?? [])),
    )
    return clusters.map((cluster, index) => {
      const [baseline, current] = [index === 0 ? undefined : summaries[0], summaries[index]]
      return {
        row,
        metric,
        unit,
        cluster: cluster.target.name,
        summary: current,
        ratio: ratioOf({ baseline, current }),
        verdict: baseline && current && verdictOf(baseline, current, better),
        skipped: obstacleTo(row, cluster),
      }
    })
  })
}

export function formatTable(figures: readonly Figure[]): string {
  const [header, ...lines] = cellsOf(figures)
  const fields = header.map((name, index) => ({
    name,
    type: 'string',
    value: (cells: string[]) => cells[index],
  }))
  return table({ kind: figureView.kind, name: (cells) => cells.join(), fields }, lines, 'table')
}

export function formatMarkdown(figures: readonly Figure[]): string {
  const [header, ...lines] = cellsOf(figures)
  return markdownTable([header, header.map((_, index) => (index < 2 ? '---' : '---:')), ...lines])
}

/** The header, and a line per row and metric. Every cluster but the baseline has a ratio. */
function cellsOf(figures: readonly Figure[]): [string[], ...string[][]] {
  const lines = [...Map.groupBy(figures, ({ row, metric }) => `${row}/${metric}`).values()]
  const columns = (line: Figure[], cells: (figure: Figure) => [string, string]) =>
    line.flatMap((figure, index) => cells(figure).slice(0, index === 0 ? 1 : 2))
  return [
    ['Row', 'Metric', ...columns(lines[0] ?? [], ({ cluster }) => [cluster, 'Ratio'])],
    ...lines.map((line) => {
      const { row, metric, unit } = line[0] as Figure
      const cells = columns(line, ({ summary, ratio, skipped }) => [
        skipped === undefined ? formatSummary(summary) : `skipped: ${skipped}`,
        ratio === undefined ? '' : `${ratio.toFixed(2)}x`,
      ])
      return [row, `${metric} (${unit})`, ...cells]
    }),
  ]
}
