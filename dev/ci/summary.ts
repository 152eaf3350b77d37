/** The closing report of a CI run. */
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { JsonTestResult, JsonTestResults } from 'vitest/node'
import { isExtended } from '../../test/support/run-length.ts'
import { root } from '../../test/support/sources.ts'

export interface Run {
  /** Has a subdirectory for each stage, with Vitest's results.json and, if any, its lcov.info. */
  readonly directory: string
  /** The slow files that must have a result. */
  readonly selected: readonly string[]
  /** The files of changed components for which the run had no time. */
  readonly deferred: readonly string[]
  /** The remaining files of the other shards. */
  readonly omitted: readonly string[]
  /** Whether Vitest has exited with an error, which its report does not always show. */
  readonly hasFailedStage: boolean
}

/** The stages of every run. Only some have the stage `changed`. */
const stages = ['readme', 'unit', 'slow']
const slowestCount = 20
const maxMessageLength = 500

/** Prints the report, which ends with the counts, and returns the number of failures. */
export function printSummary(run: Run): number {
  const { directory, selected, hasFailedStage } = run
  const reportOf = (stage: string) => join(directory, stage, 'results.json')
  const missingStages = stages.filter((stage) => !existsSync(reportOf(stage)))
  const files = [...stages, 'changed'].map(reportOf).filter(existsSync).flatMap(readResults)
  printCoverage(join(directory, 'unit/lcov.info'))
  printSlowest(files)
  printOmitted(run)

  const missing = missingStages.map((stage) => `the ${stage} tests`)
  // Vitest ignores a path that matches none of its files.
  if (!missingStages.includes('slow'))
    missing.push(...selected.filter((file) => !files.some(({ name }) => name === file)))
  return printResults(files, missing, hasFailedStage)
}

function readResults(report: string): JsonTestResult[] {
  const { testResults }: JsonTestResults = JSON.parse(readFileSync(report, 'utf8'))
  return testResults.map((file) => ({ ...file, name: relativePath(file.name) }))
}

function relativePath(path: string): string {
  if (path.startsWith(`${root}/`)) return path.slice(root.length + 1)
  // The unit tests run in another clone.
  return path.replace(/^.*\/(?=packages\/|test\/)/, '')
}

function printCoverage(report: string): void {
  if (!existsSync(report)) return
  console.log('\nLine coverage of the unit tests, without child processes and worker threads:')
  const sections = readFileSync(report, 'utf8').split('\nSF:').slice(1).sort()
  const packages = Map.groupBy(sections, (section) => section.split('/', 3).slice(1).join('/'))
  for (const [name, files] of packages) {
    const lines = files.flatMap((section) => [...section.matchAll(/^DA:\d+,(\d+)/gm)])
    const percent = (100 * lines.filter(([, hits]) => hits !== '0').length) / lines.length
    console.log(`  ${name.padEnd(30)}${percent.toFixed(0).padStart(3)}% of ${lines.length}`)
  }
}

function printSlowest(files: readonly JsonTestResult[]): void {
  console.log('\nSlowest files:')
  const durations = files.map(({ name, startTime, endTime }) => ({ name, ms: endTime - startTime }))
  for (const { name, ms } of durations.sort((a, b) => b.ms - a.ms).slice(0, slowestCount))
    console.log(`  ${(ms / 1000).toFixed(0).padStart(4)} s  ${name}`)
}

function printOmitted({ deferred, omitted }: Run): void {
  const print = (files: readonly string[], description: string) => {
    if (files.length > 0) console.log(`  The ${files.length} files ${description}`)
    for (const [folder, paths] of Map.groupBy(files.toSorted(), (file) => dirname(file)))
      console.log(`    ${folder}: ${paths.map((path) => basename(path, '.test.ts')).join(', ')}`)
  }
  console.log('\nNot run:')
  print(deferred, 'of changed components that do not fit into one run (.ci/run --all)')
  print(omitted, 'of the other shards')
  if (!isExtended) console.log('  The extended tier (npm run test:extended)')
  console.log('  The soak (npm run soak)\n  The pod tests (npm run test:pods)')
}

function printResults(
  files: readonly JsonTestResult[],
  missing: readonly string[],
  hasFailedStage: boolean,
): number {
  const tests = files.flatMap(({ name, assertionResults }) =>
    assertionResults.map((test) => ({ ...test, file: name })),
  )
  const passed = tests.filter(({ status }) => status === 'passed')
  const failed = tests.filter(({ status }) => status === 'failed')
  const skipped = tests.filter(({ status }) => status !== 'passed' && status !== 'failed')
  // A file can fail without a failed test, such as on import or in a hook.
  const brokenFiles = files.filter(
    ({ status, assertionResults }) =>
      status === 'failed' && assertionResults.every((test) => test.status !== 'failed'),
  )
  console.log()
  for (const { status, file, fullName, failureMessages } of [...skipped, ...failed]) {
    console.log(`${status}: ${file} > ${fullName}`)
    // The full report may be thousands of lines earlier.
    for (const message of failureMessages ?? [])
      console.log(`  ${message.slice(0, maxMessageLength)}`)
  }
  for (const { name, message } of brokenFiles)
    console.log(`failed: ${name}\n  ${message.slice(0, maxMessageLength)}`.trimEnd())
  for (const subject of missing) console.log(`failed: ${subject} did not run`)
  let failures = failed.length + brokenFiles.length + missing.length
  if (hasFailedStage && failures === 0) {
    console.log('failed: an error outside of any test, such as an unhandled rejection; see above')
    failures = 1
  }
  const counts = `${passed.length} passed, ${failures} failed`
  console.log(skipped.length > 0 ? `${counts}, ${skipped.length} skipped` : counts)
  return failures
}
