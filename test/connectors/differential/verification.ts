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

/** `copies` are equal copies of one sink. A repair also reaches the others, so sinks take turns. */
export async function plantAndRepair(
  cluster: ConnectCluster,
  sink: string,
  copies: readonly Copy[],
  maxRepairs: number,
): Promise<void> {
  const planted = new Map<Copy, Planted | undefined>()
  let repairCount = 0
  for (const copy of copies) {
    const { generated } = copy
    const plants = repairCount < maxRepairs ? await generated.plant?.(copy.sink.name) : undefined
    if (plants?.expected.length) repairCount++
    planted.set(copy, plants)
  }
  const reportOf = (reports: readonly Report[], { generated }: Copy) =>
    reports.find(({ table }) => seedIn(table) === generated.seed)
  const check = (copy: Copy, report: Report | undefined, expected: string) => {
    if (report?.result === expected) return
    copy.failures.push(`verify says ${report?.result} instead of ${expected}: ${report?.reason}`)
  }
  const reports = await verify(cluster, sink, {})
  const different = new Map<Copy, string>()
  for (const [copy, { expected = [], describeFinding = String } = {}] of planted) {
    const report = reportOf(reports, copy)
    const found = report?.differences.map((finding) => describeFinding(finding)) ?? []
    const failure = difference(['plants', expected], ['findings', found])
    if (failure === undefined) check(copy, report, expected.length === 0 ? 'equal' : 'different')
    else copy.failures.push(`verify says ${report?.result} (${report?.reason}): ${failure}`)
    if (report !== undefined && expected.length > 0) different.set(copy, report.table)
    copy.planted = expected.length
  }
  if (different.size === 0) return
  const repairs = await verify(cluster, sink, { repair: true, tables: [...different.values()] })
  for (const copy of different.keys()) check(copy, reportOf(repairs, copy), 'repaired')
}
