/** Selects the slow test files that a change calls for, besides those of its shard. */
import { execFileSync } from 'node:child_process'
import { components } from '../../test/components.ts'
import type { Durations } from '../../test/support/durations.ts'
import { root } from '../../test/support/sources.ts'

/** Assumed for a file whose duration has not been recorded. */
const defaultSeconds = 30

/** Leaves a margin below the hour that a run may take. */
const runSeconds = 52 * 60

/** The files that run at a time on two cores, where the durations are recorded. */
const workerCount = 3

/** The paths that have changed after the commit `base`, with the latest changes first. */
export function changedPaths(base: string): string[] {
  const git = (...args: string[]) =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 64 << 20 }).split('\0')
  const names = ['--name-only', '--no-renames', '-z']
  const paths = new Set([
    ...git('ls-files', '-z', '--others', '--exclude-standard'),
    ...git('diff', ...names, 'HEAD'),
    ...git('log', ...names, '--format=', `${base}..HEAD`, '--'),
  ])
  return [...paths].filter((path) => path !== '')
}

/** The components whose tests cover `path`, with the most specific first. */
export function componentsOf(path: string): string[] {
  const matches = Object.entries(components).flatMap(([name, { packages, paths = [] }]) =>
    [`test/${name}/`, ...packages.map((directory) => `packages/${directory}/`), ...paths]
      .filter((prefix) => path.startsWith(prefix))
      .map((prefix) => ({ name, length: prefix.length })),
  )
  return matches.sort((a, b) => b.length - a.length).map(({ name }) => name)
}

/** Those of `files` that test the components of `paths`, in the order of `paths`. */
export function testsOf(paths: readonly string[], files: readonly string[]): string[] {
  const byComponent = Map.groupBy(files, (file) => file.split('/')[1])
  const tests = paths.flatMap((path) => [
    ...files.filter((file) => file === path),
    ...componentsOf(path).flatMap((name) => byComponent.get(name) ?? []),
  ])
  return [...new Set(tests)]
}

export function secondsOf(files: readonly string[], durations: Durations): number {
  return files.reduce((sum, file) => sum + (durations[file] ?? defaultSeconds), 0)
}

/** Takes each of `files` in turn, unless it would bring their durations above `seconds`. */
export function within(seconds: number, files: readonly string[], durations: Durations): string[] {
  let remaining = seconds
  return files.filter((file) => {
    const needed = secondsOf([file], durations)
    if (needed > remaining) return false
    remaining -= needed
    return true
  })
}

/** How a run has gone so far. */
export interface Progress {
  readonly elapsedSeconds: number
  /** The recorded durations of the slow files that have run. */
  readonly recordedSeconds: number
  /** The wall time that those files took. */
  readonly actualSeconds: number
}

/**
 * Those of `files` for which a run still has time. Recorded durations alone would not do: a new
 * machine first downloads and builds servers and earlier releases, and can take twice as long.
 */
export function inTime(
  files: readonly string[],
  progress: Progress,
  durations: Durations,
): string[] {
  const { elapsedSeconds, recordedSeconds, actualSeconds } = progress
  const slowdown = Math.max(1, (workerCount * actualSeconds) / recordedSeconds)
  const secondsPerWorker = (runSeconds - elapsedSeconds) / slowdown
  const shortFiles = files.filter((file) => secondsOf([file], durations) <= secondsPerWorker)
  return within(workerCount * secondsPerWorker, shortFiles, durations)
}
