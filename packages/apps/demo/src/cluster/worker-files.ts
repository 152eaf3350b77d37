import { existsSync, readFileSync, rmSync } from 'node:fs'
import { docker } from './docker.ts'

/** The files of a Connect worker. Paths are those that the worker sees. */
export interface WorkerFiles {
  /** A directory in the worker's `file.allowed.paths`. */
  readonly directory: string
  /** A missing file reads as empty. */
  read(paths: readonly string[]): Promise<string[]>
  remove(paths: readonly string[]): Promise<void>
}

export function localFiles(directory: string): WorkerFiles {
  return {
    directory,
    read: async (paths) =>
      paths.map((path) => (existsSync(path) ? readFileSync(path, 'utf8') : '')),
    async remove(paths) {
      for (const path of paths) rmSync(path, { force: true })
    },
  }
}

/** Uses the container's Node, because the image has no shell and shares no files with the host. */
export function containerFiles(id: string, directory: string): WorkerFiles {
  const evaluate = async (paths: readonly string[], expression: string) => {
    const script = `JSON.stringify(process.argv.slice(1).map((path) => ${expression}))`
    return JSON.parse(await docker('exec', id, 'node', '--print', script, ...paths))
  }
  return {
    directory,
    read: (paths) => evaluate(paths, `fs.existsSync(path) ? fs.readFileSync(path, 'utf8') : ''`),
    remove: (paths) => evaluate(paths, 'fs.rmSync(path, { force: true })'),
  }
}
