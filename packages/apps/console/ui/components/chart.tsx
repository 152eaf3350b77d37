import { useContext, useEffect, useRef } from 'preact/hooks'
import uPlot from 'uplot'
import type { Line, Period } from '../../src/trend-types.ts'
import { ThemeContext } from '../lib/contexts.ts'
import { formatBytes, formatStep } from '../lib/format.ts'

interface ChartProps {
  label: string
  period: Period
  lines: readonly Line[]
  format: (value: number) => string
}

const height = 190
const seriesColors = 6
const byteSteps = Array.from({ length: 45 }, (_, exponent) => 2 ** exponent)

export function Chart({ label, period: { fromMs, stepMs }, lines, format }: ChartProps) {
  const container = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | undefined>(undefined)
  const theme = useContext(ThemeContext)
  const isEmpty = lines.every(({ values }) => values.every((value) => value === null))
  const labels = JSON.stringify(lines.map((line) => line.label))
  useEffect(() => {
    const element = container.current as HTMLDivElement
    const chart = new uPlot(optionsOf(element, JSON.parse(labels), format, stepMs), [[]], element)
    const resizing = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }))
    resizing.observe(element)
    plot.current = chart
    return () => {
      resizing.disconnect()
      chart.destroy()
    }
  }, [labels, format, stepMs, theme])
  useEffect(() => {
    const times = (lines[0]?.values ?? []).map((_, index) => fromMs + index * stepMs)
    plot.current?.setData([times, ...lines.map(({ values }) => [...values])])
  })
  const latest = lines.map((line) => {
    const value = line.values.at(-1) ?? null
    return `${line.label} ${value === null ? 'Unknown' : format(value)}`
  })
  return (
    <div class={`chart-frame ${isEmpty ? 'is-empty' : ''}`}>
      <div class="chart" ref={container} role="img" aria-label={`${label}: ${latest.join(', ')}`} />
      {isEmpty && <p class="muted">No complete measurement in this range</p>}
    </div>
  )
}

/** The indexes of the values between two gaps, which no line would show. */
function isolated({ data }: uPlot, series: number): number[] {
  const isGap = (index: number) => (data[series]?.[index] ?? null) === null
  return Array.from(data[0], (_, index) => index).filter(
    (index) => !isGap(index) && isGap(index - 1) && isGap(index + 1),
  )
}

function optionsOf(
  element: HTMLElement,
  labels: readonly string[],
  format: (value: number) => string,
  stepMs: number,
): uPlot.Options {
  const style = getComputedStyle(element)
  const token = (name: string) => style.getPropertyValue(`--${name}`)
  const axis = {
    stroke: token('text-muted'),
    font: `11px ${style.fontFamily}`,
    ticks: { show: false },
  }
  // Without the pointer, the legend shows the latest values.
  const legendOf =
    (text: (value: number) => string): uPlot.Series.Value =>
    (chart, value, index, at) => {
      const shown = at === null ? chart.data[index]?.at(-1) : value
      return shown === undefined || shown === null ? '–' : text(shown)
    }
  return {
    width: element.clientWidth,
    height,
    ms: 1,
    padding: [12, 28, 0, 0],
    cursor: { y: false, drag: { x: false } },
    scales: { y: { range: (_, __, max) => [0, Math.max(4, max * 1.15)] } },
    axes: [
      {
        ...axis,
        size: 28,
        space: 60,
        grid: { show: false },
        values: (_, ticks) => ticks.map((ms) => formatStep(ms, 60_000)),
      },
      {
        ...axis,
        size: 64,
        ...(format === formatBytes && { incrs: byteSteps }),
        space: 36,
        grid: { stroke: token('border'), width: 1 },
        values: (_, ticks) => ticks.map(format),
      },
    ],
    series: [
      { label: 'Time', value: legendOf((ms) => formatStep(ms, stepMs)) },
      ...labels.map((label, index) => {
        const color = token(`series-${(index % seriesColors) + 1}`)
        const fill = labels.length === 1 ? `${color}22` : 'transparent'
        return {
          label,
          stroke: color,
          fill,
          width: 1.5,
          points: { show: false, filter: isolated, fill: color },
          value: legendOf(format),
        }
      }),
    ],
  }
}
