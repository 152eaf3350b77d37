import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const root = join(import.meta.dirname, '..')

export interface EntryPoint {
  /** The import specifier, such as `@naru/connect-api/testing`. */
  readonly name: string
  /** The source file, relative to the repository root. */
  readonly path: string
}

/** What applications may import from the libraries in packages/sdk, sorted by package. */
export function entryPoints(): EntryPoint[] {
  return exportsOf('packages/sdk/*').filter(({ name }) => !name.includes('/internal'))
}

/** The exports of the workspaces whose directories match a glob. */
export function exportsOf(workspaces: string): EntryPoint[] {
  return globSync(`${workspaces}/package.json`, { cwd: root })
    .sort()
    .flatMap((manifest) => {
      const { name, exports = {} } = JSON.parse(readFileSync(join(root, manifest), 'utf8'))
      return Object.entries<string>(typeof exports === 'string' ? { '.': exports } : exports).map(
        ([subpath, file]) => ({ name: join(name, subpath), path: join(dirname(manifest), file) }),
      )
    })
}
