/** Builds the benchmark's program in each language, with the libraries of this checkout. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'

export const languages = ['python', 'go', 'typescript', 'java'] as const
export type Language = (typeof languages)[number]

const sources = import.meta.dirname
const root = join(sources, '../../../../..')
const cache = join(root, 'node_modules/.cache/bench-libraries')

/** Returns the program's command line. `kafkaLibs` is the directory of Kafka's jars. */
export function buildProgram(language: Language, kafkaLibs = ''): [string, ...string[]] {
  switch (language) {
    case 'python': {
      const python = join(cache, 'python/bin/python')
      const packages = ['confluent-kafka==2.17.0', join(root, 'clients/python')]
      run('python3', ['-m', 'venv', join(cache, 'python')])
      run(python, ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', ...packages])
      return [python, join(sources, 'python.py')]
    }
    case 'go':
      return [buildGoProgram('.', 'go')]
    case 'typescript':
      return [process.execPath, join(sources, 'main.ts')]
    case 'java': {
      const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
      return ['java', quiet, '-cp', join(kafkaLibs, '*'), join(sources, 'DistantWrites.java')]
    }
  }
}

/** Builds a package of the module in `go/`, and returns the path of the executable `name`. */
export function buildGoProgram(directory: string, name: string): string {
  run('go', ['-C', join(sources, 'go', directory), 'build', '-o', join(cache, name)])
  return join(cache, name)
}

function run(program: string, args: readonly string[]): void {
  execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] })
}
