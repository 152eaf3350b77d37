import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export const root = join(import.meta.dirname, '../..')

/** The major version that the root's manifest requires. */
export const oldestNode: number = Number(
  JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).engines.node.slice('>='.length),
)

export interface Workspace {
  readonly name: string
  /** The directory under packages/. */
  readonly group: string
  /** Relative to the repository root. */
  readonly path: string
  readonly version: string
  readonly description?: string
  readonly license?: string
  readonly bin?: Readonly<Record<string, string>>
  /** Source files by subpath, such as `.` or `./testing`. */
  readonly exports: Readonly<Record<string, string>>
  readonly dependencies: Readonly<Record<string, string>>
  /** Version ranges of the packages that an application may add. All are optional. */
  readonly peerDependencies?: Readonly<Record<string, string>>
}

export function readWorkspaces(): Workspace[] {
  return globSync('packages/*/*/package.json', { cwd: root })
    .sort()
    .map((file) => {
      const manifest = JSON.parse(readFileSync(join(root, file), 'utf8'))
      const { exports = {}, dependencies = {} } = manifest
      return {
        ...manifest,
        group: file.split('/')[1],
        path: dirname(file),
        exports: typeof exports === 'string' ? { '.': exports } : exports,
        dependencies,
      }
    })
}

export const isOwn = (specifier: string): boolean => specifier.startsWith('@naru/')

export const unscoped = (name: string): string => name.slice('@naru/'.length)

/** The subpaths that applications may import. Only the libraries in sdk/ have any. */
export function publicSubpaths({ group, exports }: Workspace): string[] {
  return group === 'sdk'
    ? Object.keys(exports).filter((path) => !path.startsWith('./internal'))
    : []
}
