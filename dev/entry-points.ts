import { join } from 'node:path'
import { publicSubpaths, readWorkspaces, type Workspace } from './release/workspaces.ts'

export interface EntryPoint {
  /** The import specifier, such as `@naru/connect-api/testing`. */
  readonly name: string
  /** The source file, relative to the repository root. */
  readonly path: string
}

/** The selected exports of every workspace; by default, those that applications may import. */
export function entryPoints(
  subpathsOf: (workspace: Workspace) => string[] = publicSubpaths,
): EntryPoint[] {
  return readWorkspaces().flatMap((workspace) =>
    subpathsOf(workspace).map((subpath) => ({
      name: join(workspace.name, subpath),
      path: join(workspace.path, workspace.exports[subpath] as string),
    })),
  )
}
