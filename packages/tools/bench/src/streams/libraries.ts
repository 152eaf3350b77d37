/** The command lines that run the benchmark's topologies with each library. */
import { execFileSync } from 'node:child_process'
import { delimiter, join } from 'node:path'

export interface Library {
  readonly library: string
  readonly command: readonly string[]
}

const sources = import.meta.dirname

const split = (flags = '') => flags.match(/\S+/g) ?? []

export function naruLibrary(flags: string | undefined, commitDelayMs = 0): Library {
  const script = [join(sources, 'main.ts'), `${commitDelayMs}`]
  return { library: 'naru', command: [process.execPath, ...split(flags), ...script] }
}

/** Compiles ahead, so that the compiler's memory is not measured. */
export function compileJava(
  libraries: string,
  classes: string,
  flags: string | undefined,
): Library {
  const classPath = ['-cp', [join(libraries, '*'), classes].join(delimiter)]
  execFileSync('javac', [
    ...classPath,
    '-proc:none',
    '-d',
    classes,
    join(sources, 'StreamsBench.java'),
  ])
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
  return {
    library: 'java',
    command: ['java', ...split(flags), ...classPath, quiet, 'StreamsBench'],
  }
}
