/** `npm run fuzz:connect`: exits with 1 if a result is wrong, or too many copies stop. */
import { appendFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import '../../support/compile-cache.ts'
import { runIncidents, sourcesByKind } from './incidents/incidents.ts'
import { describeFailure, runRound } from './round.ts'
import { featuresOf, seedsPerRound, settingsOf } from './settings.ts'
import type { Subject } from './subject.ts'
import { Servers, targetsBySource } from './subjects.ts'
import { Tally } from './tally.ts'

const allKinds = ['tables', ...Object.keys(sourcesByKind)]
const { values } = parseArgs({
  options: {
    database: { type: 'string', default: 'postgres,mysql' },
    kind: { type: 'string', default: allKinds.join() },
    target: { type: 'string' },
    scenarios: { type: 'string', default: '100' },
    seed: { type: 'string', default: '0' },
    without: { type: 'string' },
    log: { type: 'string' },
  },
})
const [count, firstSeed] = [Number(values.scenarios), Number(values.seed)]
const [sources, kinds] = [values.database.split(','), values.kind.split(',')]
const pairs = sources.map((source) => {
  const all = targetsBySource[source] ?? []
  return { source, targets: all.filter((name) => values.target?.split(',').includes(name) ?? true) }
})
const isValid =
  [count, firstSeed].every((n) => Number.isSafeInteger(n) && n >= 0) &&
  kinds.every((kind) => allKinds.includes(kind))
if (!isValid || pairs.some(({ targets }) => targets.length === 0)) {
  console.error(
    `usage: npm run fuzz:connect -- [--database postgres,mysql,mongodb] [--kind ${allKinds}] [--target postgres,mysql,iceberg] [--scenarios 100] [--seed 0] [--without FEATURE_REGEX] [--log FILE]`,
  )
  process.exit(2)
}
const options = {
  limits: { plants: Infinity, repairs: 3 },
  excluded: values.without === undefined ? undefined : new RegExp(values.without),
  log: (text: string) =>
    values.log && appendFileSync(values.log, `${new Date().toISOString()} ${text}\n`),
}

await using servers = new Servers()
const tally = new Tally()
// A scenario with native types counts for one target only, so the others need more seeds.
const missingFor = ({ source, targets }: (typeof pairs)[number]) =>
  count - Math.min(...targets.map((target) => tally.scenarios(source, target)))
for (
  let seed = firstSeed;
  kinds.includes('tables') && pairs.some((pair) => missingFor(pair) > 0);
) {
  if (seed > firstSeed) console.log(tally.outcomes)
  const wanted = count === 1 ? 1 : Math.ceil(Math.max(...pairs.map(missingFor)) * 1.4) + 5
  const length = Math.min(wanted, seedsPerRound - (seed % seedsPerRound))
  const seeds = Array.from({ length }, () => seed++)
  console.log(`Seeds ${seeds[0]} to ${seed - 1}: ${featuresOf(settingsOf(seed - 1)).join(', ')}`)
  await using resources = new AsyncDisposableStack()
  const subjects: Subject[] = []
  for (const { source, targets } of pairs.filter((pair) => missingFor(pair) > 0))
    subjects.push(resources.use(await servers.createSubject(source, seed - 1, targets)))
  const copies = await runRound(subjects, seeds, options)
  tally.add(copies)
  for (const copy of copies) {
    const { failures, stop, generated } = copy
    // A case that runs alone prints its whole scenario.
    if (failures.length > 0) console.log(`${describeFailure(copy, count === 1 ? Infinity : 0)}\n`)
    else if (stop !== undefined)
      console.log(`Seed ${generated.seed} stopped ${stop.slice(0, 300).split('\n')[0]}`)
  }
  if (count === 1) break
}
const incidentSeeds = Array.from({ length: count }, (_, index) => firstSeed + index)
for (const seeds of Map.groupBy(incidentSeeds, (it) => Math.floor(it / seedsPerRound)).values()) {
  const incidents = await runIncidents(servers, seeds, { ...options, kinds, sources })
  if (incidents.length > 0) console.log(`Incidents of the seeds ${seeds[0]} to ${seeds.at(-1)}`)
  tally.addIncidents(incidents)
  for (const incident of incidents.filter(({ failure }) => failure !== undefined))
    console.log(`${incident.describeFailure(count === 1)}\n`)
}
console.log(String(tally))
process.exitCode = tally.hasPassed ? 0 : 1
