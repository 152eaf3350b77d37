import type { Measure } from '../../src/api-types.ts'

const integer = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 })
const conjunction = new Intl.ListFormat('en-GB')
const byteUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB']

/** A string is an exact 64-bit integer. */
export function formatCount(value: number | string | bigint | undefined): string {
  if (value === undefined) return '–'
  return integer.format(typeof value === 'string' ? BigInt(value) : value)
}

export function formatMeasure(measure: Measure, format: (value: number) => string): string {
  if (measure === null) return 'Unknown'
  return `${measure.isExact ? '' : '≥ '}${format(measure.value)}`
}

export function formatCompact(value: number): string {
  return compact.format(value)
}

export function formatBytes(bytes: number | undefined): string {
  if (bytes === undefined) return '–'
  const exponent = Math.min(byteUnits.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return `${Number((bytes / 1024 ** exponent).toFixed(exponent === 0 ? 0 : 1))} ${byteUnits[exponent]}`
}

export function formatMs(ms: number): string {
  return `${integer.format(ms)} ms`
}

export function formatDuration(ms: number): string {
  const units = { day: 86_400_000, hour: 3_600_000, minute: 60_000 }
  const [unit, unitMs] = Object.entries(units).find(([, length]) => ms >= length) ?? [
    'second',
    1000,
  ]
  return (ms / unitMs).toLocaleString('en', {
    style: 'unit',
    unit,
    unitDisplay: 'long',
    maximumFractionDigits: 1,
  })
}

/** A lag in time, such as `0.4 s` or `2.5 hours`. */
export function formatAge(ms: number): string {
  if (ms > 0 && ms < 100) return '< 0.1 s'
  return ms < 120_000 ? `${Number((ms / 1000).toFixed(1))} s` : formatDuration(ms)
}

export function perSecond(format: (value: number) => string): (value: number) => string {
  return (value) => `${format(value)}/s`
}

export function plural(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`
}

/** Turns `DESCRIBE_CONFIGS` or `DescribeConfigs` into `Describe configs`. */
export function formatName(name: string): string {
  const words = name.replace(/(?<=[a-z])(?=[A-Z])|_/g, ' ').toLowerCase()
  return words.charAt(0).toUpperCase() + words.slice(1)
}

/** Formats a list, such as `0, 1, 2, 3, 4 and 20 more`. */
export function formatList(items: readonly (string | number)[], maxItems = 5): string {
  const more = items.length > maxItems ? [`${formatCount(items.length - maxItems)} more`] : []
  return conjunction.format([...items.slice(0, maxItems).map(String), ...more])
}

/** Local time as `2026-01-31T09:05:00.000`, which is also the format of a date input. */
export function localIso(ms: number): string {
  const date = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000)
  return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString().slice(0, -1)
}

export function formatTimestamp(ms: number | undefined): string {
  return ms === undefined || ms < 0 ? '–' : localIso(ms).replace('T', ' ')
}

export function formatTime(ms: number): string {
  return localIso(ms).slice(11, 19)
}

/** The time of a step of the trends, with seconds only if the steps have any. */
export function formatStep(ms: number, stepMs: number): string {
  return formatTime(ms).slice(0, stepMs < 60_000 ? 8 : 5)
}

export function matches(text: string, filter: string): boolean {
  return text.toLowerCase().includes(filter.toLowerCase())
}
