import { resolve } from 'node:path'

/**
 * Resolves a path against the user's working directory. `npm run` changes to the package root and
 * saves the original directory in INIT_CWD.
 */
export function resolveUserPath(path: string): string {
  return resolve(process.env['INIT_CWD'] ?? '.', path)
}
