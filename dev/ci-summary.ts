// Usage: node dev/ci-summary.ts DIRECTORY...
// Summarizes vitest runs. Each directory holds a run's results.json and, if any, its lcov.info.
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { JsonTestResults } from 'vitest/node'

const slowestCount = 20
const maxMessageLength = 500
const directories = process.argv.slice(2)
const reports = directories.map((directory) => join(directory, 'results.json'))
const missingReports = reports.filter((report) => !existsSync(report))
const files = reports.filter(existsSync).flatMap((report) => {
  const results: JsonTestResults = JSON.parse(readFileSync(report, 'utf8'))
  // The unit tests run in another clone.
  const clone = /^.*\/(?=packages\/|test\/)/
  return results.testResults.map((file) => ({ ...file, name: file.name.replace(clone, '') }))
})

/** Whether any run executed a line, by package and then by `file:line`. */
function readCoverage(): Map<string, Map<string, boolean>> {
  const packages = new Map<string, Map<string, boolean>>()
  for (const report of directories.map((path) => join(path, 'lcov.info')).filter(existsSync)) {
    for (const section of readFileSync(report, 'utf8').split('\nSF:').slice(1)) {
      const file = section.slice(0, section.indexOf('\n'))
      const name = file.split('/').slice(1, 3).join('/')
      const lines = packages.get(name) ?? new Map<string, boolean>()
      packages.set(name, lines)
      for (const [, line, hits] of section.matchAll(/^DA:(\d+),(\d+)/gm))
        lines.set(`${file}:${line}`, hits !== '0' || lines.get(`${file}:${line}`) === true)
    }
  }
  return packages
}

const coverage = readCoverage()
if (coverage.size > 0)
  console.log('\nLine coverage of the unit tests, without child processes and worker threads:')
for (const [name, lines] of [...coverage].sort(([a], [b]) => a.localeCompare(b))) {
  const percent = (100 * [...lines.values()].filter(Boolean).length) / lines.size
  console.log(`  ${name.padEnd(30)}${percent.toFixed(0).padStart(3)}% of ${lines.size}`)
}

console.log('\nSlowest files:')
const durations = files.map(({ name, startTime, endTime }) => ({ name, ms: endTime - startTime }))
for (const { name, ms } of durations.sort((a, b) => b.ms - a.ms).slice(0, slowestCount))
  console.log(`  ${(ms / 1000).toFixed(0).padStart(4)} s  ${name}`)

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
for (const { name } of brokenFiles) console.log(`failed: ${name}`)
for (const report of missingReports)
  console.log(`failed: the ${basename(dirname(report))} tests did not run`)
const failures = failed.length + brokenFiles.length + missingReports.length
const counts = `${passed.length} passed, ${failures} failed`
console.log(skipped.length > 0 ? `${counts}, ${skipped.length} skipped` : counts)
if (failures > 0) process.exitCode = 1
