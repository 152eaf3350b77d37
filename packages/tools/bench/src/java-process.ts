import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'

export interface JavaProgram {
  readonly main: string
  /** The directory of its jars. */
  readonly libraries: string
  readonly flags: readonly string[]
  /** Each becomes a properties file in `directory`, and an argument. */
  readonly configs: readonly Readonly<Record<string, string | number>>[]
  readonly directory: string
}

export async function startJava({ main, libraries, flags, configs, directory }: JavaProgram) {
  const files = configs.map(async (config, index) => {
    const file = join(directory, `java-${index}.properties`)
    const lines = Object.entries(config).map((entry) => entry.join('='))
    await writeFile(file, lines.join('\n'))
    return file
  })
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
  const options = [...flags, quiet, '-cp', join(libraries, '*')]
  const child = spawn('java', [...options, main, ...(await Promise.all(files))], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  await once(child, 'spawn')
  const exited = once(child, 'exit')
  return {
    pid: child.pid as number,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await exited
    },
  }
}
