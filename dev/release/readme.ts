import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './workspaces.ts'

/**
 * Returns the README in the directory `path` of the repository. A relative link would lead nowhere
 * in a package, so it becomes a path in the repository.
 */
export function readReadme(path: string): string {
  return readFileSync(join(root, path, 'README.md'), 'utf8').replace(
    /\[([^\]]+)\]\((?!\w+:|#)([^)#]+)[^)]*\)/g,
    (_, text, target) => `${text} (\`${join(path, target)}\` in the repository)`,
  )
}
