/** Checks that `verify` reports exactly the planted differences, and repairs them. */
import type { ConnectCluster } from '../connect-cluster.ts'
import { difference } from './difference.ts'
import type { Copy } from './pipelines.ts'
import { type Finding, type Planted, seedIn } from './subject.ts'

interface Report {
  readonly table: string
  readonly result: string
  readonly reason: string | null
  readonly differences: readonly Finding[]
}

async function verify(cluster: ConnectCluster, sink: string, request: object): Promise<Report[]> {
  const response = await fetch(`${cluster.worker.url}/connectors/${sink}/verify`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ...request, wait_ms: 120_000 }),
  })
  const text = (await response.text()).trim()
  const lines = text.split('\n').map((line) => JSON.parse(line))
  if (!lines.at(-1).done) throw new Error(`Cannot verify ${sink}: ${text.slice(-2000)}`)
  return lines.flatMap(({ table }) => table ?? [])
}

/** The most copies of a sink that get differences, and the most of those that are repaired. */
export interface Limits {
  readonly plants: number
  readonly repairs: number
}

const hasDifferences = (planted: Planted | undefined) => Boolean(planted?.expected.length)

/**
 * `copies` are equal copies of one sink. Returns those that must be equal afterwards. A repair also
 * reaches the other sinks, so they take turns.
 */
export async function plantAndRepair(
  cluster: ConnectCluster,
  sink: string,
  copies: readonly Copy[],
  limits: Limits,
): Promise<Copy[]> {
  const planted = new Map<Copy, Planted | undefined>()
  for (const copy of copies) {
    const isSpared = limits.plants <= [...planted.values()].filter(hasDifferences).length
    planted.set(copy, isSpared ? undefined : await copy.generated.plant?.(copy.sink.name))
  }
  const reportOf = (reports: readonly Report[], { generated }: Copy) =>
    reports.find(({ table }) => seedIn(table) === generated.seed)
  const check = async (copy: Copy, report: Report | undefined, ofRows: string) => {
    const isIncomplete =
      ofRows !== 'different' && (await copy.generated.isIncomplete?.(copy.sink.name))
    const expected = isIncomplete ? 'incomplete' : ofRows
    if (report?.result === expected) return
    copy.failures.push(`verify says ${report?.result} instead of ${expected}: ${report?.reason}`)
  }
  const reports = await verify(cluster, sink, {})
  const different = new Map<Copy, string>()
  for (const [copy, { expected = [], describeFinding = String } = {}] of planted) {
    const report = reportOf(reports, copy)
    const found = report?.differences.map((finding) => describeFinding(finding)) ?? []
    const failure = difference(['plants', expected], ['findings', found])
    if (failure === undefined)
      await check(copy, report, expected.length === 0 ? 'equal' : 'different')
    else copy.failures.push(`verify says ${report?.result} (${report?.reason}): ${failure}`)
    if (report !== undefined && expected.length > 0) different.set(copy, report.table)
    copy.planted = expected.length
  }
  const repaired = new Map([...different].slice(0, limits.repairs))
  if (repaired.size > 0) {
    const repairs = await verify(cluster, sink, { repair: true, tables: [...repaired.values()] })
    for (const copy of repaired.keys()) await check(copy, reportOf(repairs, copy), 'repaired')
  }
  return copies.filter((copy) => repaired.has(copy) || !different.has(copy))
}
