/** Keeps the directory of a cluster independent of its location, so it can be moved or copied. */
import { dirname, isAbsolute, relative, resolve } from 'node:path'
import { usageError } from '@naru/cli-kit'
import { listOf } from '@naru/model'
import type { BrokerSpec } from './broker-specs.ts'
import { configPath, type ExistingBroker, readProperties } from './existing-brokers.ts'

/**
 * Rejects a cluster from before `naru.base.dir`, whose files may name a location that the directory
 * has since left. Must precede all writes to the directory.
 */
export function checkDirectoryFormat(directory: string, brokers: readonly ExistingBroker[]): void {
  for (const { nodeId, get } of brokers) {
    const isGenerated = (path: string) =>
      isAbsolute(path) && path.endsWith(`/broker-${nodeId}/data`)
    if (get('naru.base.dir') !== undefined || !listOf(get('log.dirs') ?? '').some(isGenerated))
      continue
    throw usageError(
      `${configPath(directory, nodeId)} is from an earlier version: it has an absolute log.dirs, but no naru.base.dir`,
      'Upgrade it as "Earlier versions" in docs/guides/UPGRADES.md describes, or use another --directory',
    )
  }
}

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
