/** Keeps the directory of a cluster independent of its location, so it can be moved or copied. */
import { basename, dirname, isAbsolute, relative, resolve } from 'node:path'
import { usageError } from '@naru/cli-kit'
import { listOf } from '@naru/model'
import type { BrokerSpec } from './broker-specs.ts'
import { readProperties } from './existing-brokers.ts'

/**
 * Rejects an absolute path into the cluster's `directory`: after a move the node would start empty
 * at the old location, and a copy would write to the original. Returns the log and metadata
 * directories that lie elsewhere, which a copy shares with the original.
 */
export function checkStoragePaths(directory: string, nodes: readonly BrokerSpec[]): string[] {
  return nodes.flatMap(({ file }) => {
    const get = readProperties(file)
    const [home, base] = [dirname(file), get('naru.base.dir')]
    const logDirs = get('log.dirs')
    const paths = [
      get('metadata.log.dir') ?? '',
      ...(logDirs ? listOf(logDirs) : [get('log.dir') ?? '']),
    ].filter((path) => isAbsolute(path))
    for (const path of paths) {
      // A file from before `naru.base.dir` may name a location that the directory has since left.
      if (base === undefined && path.endsWith(`/${basename(home)}/data`)) {
        throw usageError(
          `${file} has the absolute path ${path}, but no naru.base.dir`,
          'Add naru.base.dir=. to the file. If the data lies beside the file, also replace the path with "data"',
        )
      }
      if (base !== '' && path.startsWith(`${directory}/`)) {
        throw usageError(
          `A path into ${directory} must be relative, got ${path} in ${file}`,
          `Replace it with "${relative(resolve(home, base ?? '.'), path)}", under naru.base.dir=${base ?? '.'}`,
        )
      }
    }
    return paths
  })
}
